package installation

import (
	"cmp"
	"fmt"
	"net"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/file/configfile"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// Plan has the values of a new configuration file.
type Plan struct {
	Role                          config.Role
	Fleet, Region, Name, Locality string
	Home                          string // of an edge; may be empty
	CertificateOnly               bool   // the edge serves nothing, and opens no port
	Checkpoints                   string // of a region node; empty means a directory beside its data
	Address                       Address

	// From the issuer.
	Generation              string
	Globals, Routers, Seeds []string
}

// firstPort is the first of the ports of each role: gossip, then gRPC, admin and HTTP.
var firstPort = map[config.Role]int{
	config.RoleRegion: 7400, config.RoleGlobal: 7500, config.RoleRouter: 7600, config.RoleEdge: 7700,
}

// heading marks a file that Draft has made. Users may add lines above it.
const heading = "# Written when this host joined its fleet."

// Draft returns the text of a new configuration file and its values.
func (l Layout) Draft(p Plan) ([]byte, config.File, error) {
	var t fileText
	port, local := firstPort[p.Role], p.Address.loopback()
	t.line("%s You may edit it: 'firebreak config example --role %s' has all keys.", heading, p.Role)
	t.key("fleet", p.Fleet)
	t.key("region", p.Region)
	t.key("node", p.Name)
	t.key("home", p.Home)
	t.key("locality", p.Locality)
	t.key("data", l.dataDir(p.Role))
	if !p.CertificateOnly {
		t.key("admin", hostPort(local, port+2))
	}
	if p.Role != config.RoleEdge {
		t.key("control", filepath.Join(l.Config, string(p.Role)+"-control.toml"))
	}
	switch p.Role {
	case config.RoleRegion:
		t.key("generation", p.Generation)
		t.key("socket", l.socket())
		t.list("globals", p.Globals)
		t.line("# Without the key 'gateway', this node is a gateway while its region has fewer than three others.")
		t.listener("gossip", p.Address, port)
		t.list("seeds", p.Seeds)
		t.listener("grpc", p.Address, port+1)
		t.table("http", "listen", hostPort(local, port+3))
		t.table("checkpoint", "dir", cmp.Or(p.Checkpoints, l.checkpointDir()))
	case config.RoleGlobal:
		t.listener("gossip", p.Address, port)
		t.list("seeds", p.Seeds)
		t.listener("grpc", p.Address, port+1)
	case config.RoleRouter:
		t.list("globals", p.Globals)
		t.listener("grpc", p.Address, port+1)
		t.table("http", "listen", hostPort(local, port+3))
	case config.RoleEdge:
		t.list("routers", p.Routers)
		if p.CertificateOnly {
			t.line("certificate_only = true")
			break
		}
		if fleet.IsShortLived(p.Name) {
			t.line("short_lived = true")
		}
		t.table("dns", "listen", hostPort(local, port+53))
		t.table("xds", "listen", hostPort(local, port+1))
		t.line("\n# Uncomment to let a Prometheus on another host scrape this edge.")
		t.line("# [metrics]\n# listen = %q", hostPort(p.Address.bind(), port+3))
		t.line("# advertise = %q", hostPort(p.Address.Host, port+3))
	}
	files := l.Files(p.Role)
	t.line("\n# The process renews these files itself.\n[tls]")
	t.key("cert", files.Cert)
	t.key("key", files.Key)
	t.key("ca", files.CA)
	f, err := config.Parse(p.Role, l.ConfigFile(p.Role), t.text)
	if err != nil {
		return nil, nil, exit.Usagef("the flags would give an invalid configuration:\n%w", err)
	}
	if err := ApplySettings(l.ConfigFile(p.Role), f); err != nil {
		return nil, nil, exit.With(exit.Usage, err)
	}
	return t.text, f, nil
}

// LocalKeys returns the socket and the admin port that Draft gives a region node with this address.
func (l Layout) LocalKeys(a Address) *config.Region {
	admin := hostPort(a.loopback(), firstPort[config.RoleRegion]+2)
	return &config.Region{Common: config.Common{Admin: admin}, Socket: l.socket()}
}

// Origin says where a configuration file and its address come from.
type Origin struct {
	Drafted  bool // by Draft, though somebody may have edited it since
	Detected bool // nobody has chosen its address
}

// OriginOf returns the origin of a role's configuration file.
func (l Layout) OriginOf(role config.Role) Origin {
	text, _ := configfile.ReadText(l.ConfigFile(role)) // a file that cannot be read counts as hand-made
	drafted := strings.Contains(string(text), heading)
	return Origin{drafted, detectedIn(text) != ""}
}

// detectedLine repeats the host in its comment, so an address that somebody has edited does not match.
func detectedLine(advertise string) string {
	return fmt.Sprintf("advertise = %q # join detected %s, and replaces it if the host loses it", advertise, hostOf(advertise))
}

// AddHome returns the text of an edge's drafted configuration file with the key home, and its values.
func (l Layout) AddHome(home string) ([]byte, config.File, error) {
	path := l.ConfigFile(config.RoleEdge)
	old, err := configfile.ReadText(path)
	if err != nil {
		return nil, nil, err
	}
	above, below, _ := strings.Cut(string(old), heading)
	advice, rest, _ := strings.Cut(below, "\n")
	var t fileText
	t.line("%s", emptyHome.ReplaceAllString(above, "")+heading+advice)
	t.key("home", home)
	t.text = append(t.text, emptyHome.ReplaceAllString(rest, "")...)
	f, err := config.Parse(config.RoleEdge, path, t.text)
	return t.text, f, err
}

var emptyHome = regexp.MustCompile(`(?m)^[ \t]*home[ \t]*=[ \t]*(""|'').*\n`)

// fileText builds the text of a configuration file.
type fileText struct{ text []byte }

func (t *fileText) line(format string, args ...any) {
	t.text = fmt.Appendf(t.text, format+"\n", args...)
}

// key writes a key unless its value is empty.
func (t *fileText) key(name, value string) {
	if value != "" {
		t.line("%s = %q", name, value)
	}
}

func (t *fileText) list(name string, values []string) {
	quoted := make([]string, len(values))
	for i, v := range values {
		quoted[i] = strconv.Quote(v)
	}
	t.line("%s = [%s] # initial list; the process learns the others", name, strings.Join(quoted, ", "))
}

func (t *fileText) table(name, key, value string) {
	t.line("\n[%s]", name)
	t.key(key, value)
}

func (t *fileText) listener(table string, a Address, port int) {
	t.table(table, "listen", hostPort(a.bind(), port))
	t.advertise(a, port)
}

func (t *fileText) advertise(a Address, port int) {
	if a.Detected {
		t.line("%s", detectedLine(hostPort(a.Host, port)))
	} else {
		t.key("advertise", hostPort(a.Host, port))
	}
}

func hostPort(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

// Advertised returns the host at which others dial a process; "" for an edge.
func Advertised(f config.File) string {
	return hostOf(cmp.Or(config.GRPCOf(f).Advertise, config.GRPCOf(f).Listen))
}

// OwnGRPC returns the host:port at which this host reaches the gRPC port of its process; "" for an
// edge. Behind a NAT, the advertised address may not work from inside.
func OwnGRPC(f config.File) string {
	host, port, err := net.SplitHostPort(config.GRPCOf(f).Listen)
	if err != nil {
		return ""
	}
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, port)
}
