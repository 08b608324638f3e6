package installation

import (
	"bytes"
	"fmt"
	"net"
	"regexp"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/host/file/configfile"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

var (
	addressLine  = regexp.MustCompile(`^\s*(listen|advertise)\s*=\s*["']([^"']*)["']`)
	detectedMark = regexp.MustCompile(`[ \t]*# join detected (\S+), and replaces it if the host loses it`)
)

// listenerLine is a line of a configuration file. All fields but text are zero, unless it sets an
// address in [gossip] or [grpc].
type listenerLine struct {
	text             string
	table, key, host string
	port             int
	rest             string // after the value, without the mark of detectedLine
	detected         bool   // the mark names the line's host
}

func listenerLines(text []byte) (lines []listenerLine) {
	table := ""
	for line := range strings.Lines(string(text)) {
		if m := tableLine.FindStringSubmatch(line); m != nil {
			table = m[1]
		}
		lines = append(lines, parseListenerLine(table, line))
	}
	return lines
}

func parseListenerLine(table, text string) listenerLine {
	m := addressLine.FindStringSubmatch(text)
	if m == nil || table != "gossip" && table != "grpc" {
		return listenerLine{text: text}
	}
	host, digits, _ := net.SplitHostPort(m[2])
	port, err := strconv.Atoi(digits)
	if err != nil {
		return listenerLine{text: text}
	}
	mark := detectedMark.FindStringSubmatch(text)
	return listenerLine{
		text: text, table: table, key: m[1], host: host, port: port,
		rest:     detectedMark.ReplaceAllString(text[len(m[0]):], ""),
		detected: m[1] == "advertise" && mark != nil && mark[1] == host && net.ParseIP(host) != nil,
	}
}

// detectedIn returns the detected address in the text of a configuration file, or "".
func detectedIn(text []byte) string {
	for _, line := range listenerLines(text) {
		if line.detected {
			return line.host
		}
	}
	return ""
}

// Readdress returns the text of a configuration file with another address, and its values.
func (l Layout) Readdress(role config.Role, to Address) ([]byte, config.File, error) {
	path := l.ConfigFile(role)
	text, err := configfile.ReadText(path)
	if err != nil {
		return nil, nil, err
	}
	f, err := config.Parse(role, path, text)
	if err != nil {
		return nil, nil, err
	}
	text = readdress(text, f, to)
	f, err = config.Parse(role, path, text)
	return text, f, err
}

// readdress returns text, whose values are f, with another address. A detected address replaces only
// detected ones. Ports and comments stay. Among the seeds, the old and the new address change places,
// so that the node expects as many peers as before.
func readdress(text []byte, f config.File, to Address) []byte {
	lines := listenerLines(text)
	moving := map[string]listenerLine{} // the key advertise, by table
	for _, line := range lines {
		if line.key == "advertise" && (line.detected || !to.Detected) {
			moving[line.table] = line
		}
	}
	seeds := strings.NewReplacer()
	if line, ok := moving["gossip"]; ok {
		old := strconv.Quote(config.GossipOf(f).Advertise)
		next := strconv.Quote(hostPort(to.Host, line.port))
		seeds = strings.NewReplacer(old, next, next, old)
	}
	var out []byte
	for _, line := range lines {
		switch old, moves := moving[line.table]; {
		case !moves:
			out = append(out, seeds.Replace(line.text)...)
		case line.key == "listen":
			out = fmt.Appendf(out, "listen = %q%s", hostPort(to.rebind(line.host, old.host), line.port), line.rest)
		case to.Detected:
			out = append(out, detectedLine(hostPort(to.Host, line.port))+line.rest...)
		default:
			out = fmt.Appendf(out, "advertise = %q%s", hostPort(to.Host, line.port), line.rest)
		}
	}
	return out
}

// rebind returns the host to listen on, for a port that has listened on bound and advertised old. A
// port on one address stays on one address if it can.
func (a Address) rebind(bound, old string) string {
	switch {
	case bound == "" || net.ParseIP(bound).IsUnspecified():
		return a.bind()
	case bound != old && (a.Detected || HasIP(bound)):
		return bound
	case a.Detected || HasIP(a.Host):
		return a.Host
	}
	return a.bind()
}

// Redirect replaces the host:port of a role that moves, in the drafted files of the other roles.
func (l Layout) Redirect(moved config.Role, from, to string) error {
	old := []byte(strconv.Quote(from))
	for _, role := range l.Roles() {
		text, _ := configfile.ReadText(l.ConfigFile(role)) // a file that cannot be read counts as hand-made
		if role == moved || !bytes.Contains(text, []byte(heading)) || !bytes.Contains(text, old) {
			continue
		}
		if err := l.Write(role, bytes.ReplaceAll(text, old, []byte(strconv.Quote(to)))); err != nil {
			return err
		}
	}
	return nil
}

func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}
