package join

import (
	"context"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/host/file/configfile"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// keepSettings puts what a user has set in the original's configuration file, such as an edge's
// templates, into the new file of a copy.
func (cfg Config) keepSettings(ctx context.Context, old []byte) (config.File, error) {
	path := cfg.Layout.ConfigFile(cfg.Token.Role)
	draft, err := configfile.ReadText(path)
	if err != nil {
		return nil, err
	}
	own, err := cfg.Layout.FindAddress(ctx, cfg.Address, cfg.Token.Globals)
	if err != nil {
		return nil, err
	}
	text := []byte(mergeSettings(string(old), string(draft), own.Host))
	f, err := config.Parse(cfg.Token.Role, path, text)
	if err != nil {
		return nil, err
	}
	return f, cfg.Layout.Write(cfg.Token.Role, text)
}

// joinKeys are the keys that joining decides, as TABLE.KEY.
var joinKeys = []string{
	".fleet", ".region", ".node", ".home", ".locality", ".data", ".generation", ".short_lived", ".globals", ".routers",
	"gossip.listen", "gossip.advertise", "gossip.seeds", "grpc.listen", "grpc.advertise", "tls.cert", "tls.key", "tls.ca",
}

var (
	tableHead   = regexp.MustCompile(`^\s*\[+\s*([\w.]+)`)
	keyAndValue = regexp.MustCompile(`^\s*(\w+)\s*=\s*["']?([^"'\s#]*)`)
)

// settingLine is one line of a configuration file. key is empty unless the line sets one.
type settingLine struct{ text, table, key, value string }

func (s settingLine) path() string { return s.table + "." + s.key }

func settingLines(text string) (all []settingLine) {
	table := ""
	for line := range strings.Lines(text) {
		if m := tableHead.FindStringSubmatch(line); m != nil {
			table = m[1]
		}
		s := settingLine{text: line, table: table}
		if m := keyAndValue.FindStringSubmatch(line); m != nil {
			s.key = m[1]
			s.value = m[2]
		}
		all = append(all, s)
	}
	return all
}

// mergeSettings returns old with the joinKeys that draft has, each at the top of its table. Joining also
// decides whether the node is a gateway, unless old forbids that. The result is invalid if old spreads
// such a key over several lines.
func mergeSettings(old, draft, ownHost string) string {
	lines := settingLines(old)
	neverGateway := slices.ContainsFunc(lines, func(s settingLine) bool { return s.path() == ".gateway" && s.value == "false" })
	replaced := map[string]bool{".gateway": !neverGateway}
	decided := map[string]string{} // lines by table
	for _, s := range settingLines(draft) {
		if slices.Contains(joinKeys, s.path()) || replaced[s.path()] {
			replaced[s.path()] = true
			decided[s.table] += s.text
		}
	}
	var out strings.Builder
	for i, s := range lines {
		if !replaced[s.path()] {
			out.WriteString(s.listeningAt(ownHost))
		}
		if i == 0 || s.table != lines[i-1].table {
			out.WriteString(decided[s.table])
		}
	}
	return out.String()
}

// listeningAt returns the line with ownHost in the place of an address at which the original listens.
func (s settingLine) listeningAt(ownHost string) string {
	at, err := netip.ParseAddrPort(s.value)
	if err != nil || at.Addr().IsUnspecified() || !slices.Contains([]string{"admin", "listen", "advertise"}, s.key) {
		return s.text
	}
	if sharesMachine := net.ParseIP(ownHost).IsLoopback(); installation.HasIP(at.Addr().String()) && !sharesMachine {
		return s.text
	}
	return strings.Replace(s.text, s.value, net.JoinHostPort(ownHost, portOf(s.value)), 1)
}
