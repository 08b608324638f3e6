package installation

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/host/file/configfile"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// Load is LoadWithoutSettings, followed by ApplySettings.
func Load(role config.Role, path string) (f config.File, detected string, _ error) {
	f, detected, err := LoadWithoutSettings(role, path)
	if err != nil {
		return nil, detected, err
	}
	return f, detected, ApplySettings(path, f)
}

// LoadWithoutSettings reads a configuration file. detected is the address that 'firebreak join' has detected and
// written there, or "". If the host has lost it, the values have a newly detected one. The file does
// not change: a unit cannot write it, and the address may only be late.
func LoadWithoutSettings(role config.Role, path string) (f config.File, detected string, _ error) {
	text, err := configfile.ReadText(path)
	if err != nil {
		return nil, "", err
	}
	f, err = config.Parse(role, path, text)
	detected = detectedIn(text)
	if err != nil || detected == "" || HasIP(detected) {
		return f, detected, err
	}
	if to, ok := redetect(detected, path, f); ok {
		f, err = config.Parse(role, path, readdress(text, f, to))
	}
	return f, detected, err
}

// redetect returns this host's end of the route to the processes that f names, or else to the lost
// address. While a tunnel is down, that route leads to a network which the other hosts cannot reach. So a
// private address moves to another subnet only if one of those processes answers there.
func redetect(lost, path string, f config.File) (Address, bool) {
	old, _ := netip.ParseAddr(lost) // detectedIn has parsed it
	named := slices.Concat(globalsOf(f), config.GossipOf(f).Seeds)
	others := slices.DeleteFunc(slices.Clone(named), func(a string) bool { return hostOf(a) == lost })
	for _, target := range append(named, hostPort(lost, 9)) {
		if _, err := netip.ParseAddrPort(target); err != nil {
			continue
		}
		if ip, ok := sourceFor(context.Background(), []string{target}); ok && mayReplace(old, ip) {
			to := Address{Host: ip.String(), Detected: true}
			if len(others) == 0 && globalIsDetected(path) { // init has taken the address of the default route
				return to, true
			}
			return to, !endpoint.IsPrivate(old) || sameSubnet(old, ip) || anyAnswers(ip, others)
		}
	}
	return Address{}, false
}

// mayReplace reports whether a process may move to an address by itself. While a private network is
// still down, the default route leads to a public address, where no machine should be published.
func mayReplace(old, ip netip.Addr) bool {
	return ip.IsGlobalUnicast() && ip.Is4() == old.Is4() && (endpoint.IsPrivate(ip) || !endpoint.IsPrivate(old))
}

// globalIsDetected reports whether the directory of path has a global node with a detected address.
func globalIsDetected(path string) bool {
	text, _ := configfile.ReadText(Layout{Config: filepath.Dir(path)}.ConfigFile(config.RoleGlobal))
	return detectedIn(text) != ""
}

// sameSubnet reports whether two addresses share a /24, or with IPv6 a /64.
func sameSubnet(a, b netip.Addr) bool {
	if a.Is4() {
		return netip.PrefixFrom(a, 24).Contains(b)
	}
	return netip.PrefixFrom(a, 64).Contains(b)
}

// anyAnswers reports whether one of the targets accepts a connection from an address of this host.
func anyAnswers(from netip.Addr, targets []string) bool {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: from.AsSlice()}, Timeout: time.Second}
	for _, target := range targets {
		if conn, err := dialer.Dial("tcp", target); err == nil {
			conn.Close()
			return true
		}
	}
	return false
}

func globalsOf(f config.File) []string {
	switch f := f.(type) {
	case *config.Region:
		return f.Globals
	case *config.Router:
		return f.Globals
	}
	return nil
}

// Hosts returns the hosts that a process advertises for gRPC and gossip, each once.
func Hosts(f config.File) []string {
	gossip := config.GossipOf(f)
	return network.Distinct([]string{Advertised(f), hostOf(cmp.Or(gossip.Advertise, gossip.Listen))})
}

// GlobalBeside returns the gRPC address of the global node whose configuration file is in the
// directory of path, or "".
func GlobalBeside(path string) string {
	f, _ := Layout{Config: filepath.Dir(path)}.Load(config.RoleGlobal) // the global node reports an invalid file
	return OwnGRPC(f)
}
