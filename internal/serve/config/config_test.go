package config_test

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/file/configfile"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/killswitch"
)

var rewrite = flag.Bool("rewrite", false, "write docs/reference/config.md and deploy/config")

func TestExampleLoadsAgain(t *testing.T) {
	for _, role := range config.AllRoles() {
		if _, err := config.Parse(role, "example", []byte(config.Example(role))); err != nil {
			t.Errorf("%s:\n%v", role, err)
		}
	}
}

func TestExampleOfOneRoleIsRefusedByAnother(t *testing.T) {
	for _, from := range config.AllRoles() {
		for _, to := range config.AllRoles() {
			if _, err := config.Parse(to, "example", []byte(config.Example(from))); (err == nil) != (from == to) {
				t.Errorf("a %s file read as %s: %v", from, to, err)
			}
		}
	}
}

// change replaces the line of a key in a role's example configuration.
func change(t *testing.T, role config.Role, key, line string) string {
	t.Helper()
	table, name, ok := strings.Cut(key, ".")
	if !ok {
		table, name = "", key
	}
	current, found := "", false
	lines := strings.Split(config.Example(role), "\n")
	for i, l := range lines {
		if strings.HasPrefix(l, "[") {
			current = strings.Trim(l, "[]")
		}
		if current == table && strings.HasPrefix(l, name+" = ") {
			lines[i], found = line, true
		}
	}
	if !found {
		t.Fatalf("the example of %s has no %s", role, key)
	}
	return strings.Join(lines, "\n")
}

func TestBadValuesAreRefusedWithTheirPlace(t *testing.T) {
	for _, c := range []struct {
		role      config.Role
		key, line string
		want      string // expected error after file:line:column: key:
	}{
		{"region", "fleet", `fleet = "Acme"`, "lower-case"},
		{"region", "region", `region = "global"`, "reserved"},
		{"region", "region", `region = ""`, "empty"},
		{"region", "node", `node = "w.1"`, "lower-case"},
		{"region", "generation", `generation = "1-0123"`, "16 hex digits"},
		{"region", "generation", `generation = "0-0123456789abcdef"`, "a positive number"},
		{"region", "generation", `generation = "01-0123456789abcdef"`, "a positive number"},
		{"region", "generation", `generation = "9223372036854775808-0123456789abcdef"`, "a positive number"},
		{"region", "generation", `generation = ""`, "region add"},
		{"region", "durability", `durability = "none"`, "fsync or os"},
		{"region", "gossip.listen", `listen = "7400"`, "host:port"},
		{"region", "gossip.listen", `listen = "0.0.0.0:70000"`, "0..65535"},
		{"region", "gossip.advertise", `advertise = ""`, "other hosts cannot connect"},
		{"region", "gossip.advertise", `advertise = "0.0.0.0:7400"`, "unspecified"},
		{"region", "gossip.advertise", `advertise = "198.51.100.1:0"`, "port 0"},
		{"region", "gossip.seeds", `seeds = ["198.51.100.2:7400", "198.51.100.2:7400"]`, "listed twice"},
		{"region", "gossip.seeds", `seeds = ["w2"]`, "host:port"},
		{"region", "globals", `globals = [":7501"]`, "unspecified"},
		{"region", "admin", `admin = "0.0.0.0:7402"`, "loopback"},
		{"region", "http.listen", `listen = "0.0.0.0:7403"`, "loopback"},
		{"region", "postgres.listen", `listen = "0.0.0.0:7404"`, "set tls = true in [postgres]"},
		{"region", "postgres.listen", `listen = "127.0.0.1:7403"`, "http.listen also uses port 7403"},
		{"region", "postgres_read_only.listen", `listen = ":7405"`, "set tls = true in [postgres_read_only]"},
		{"region", "postgres_read_only.token_file", `token_file = "~/token"`, "use an absolute path"},
		{"router", "postgres.listen", `listen = "5432"`, "want host:port"},
		{"router", "postgres.listen", `listen = "192.0.2.9:5432"`, "not a loopback address"},
		{"region", "socket", `socket = "/` + strings.Repeat("x", 107) + `"`, "over the limit"},
		{"region", "log.level", `level = "loud"`, "debug or info"},
		{"region", "log.format", `format = "xml"`, "text or json"},
		{"region", "data", `data = ""`, "missing"},
		{"region", "tls.cert", `cert = ""`, "missing"},
		{"region", "data", `data = "~/firebreak"`, "use an absolute path"},
		{"global", "tls.key", `key = "$HOME/g1.key"`, "use an absolute path"},
		{"global", "brake", `brake = "off"`, "enforce or observe"},
		{"region", "globals", `globals = []`, "a gateway needs"},
		{"router", "globals", `globals = []`, "needs the addresses of the global nodes"},
		{"edge", "routers", `routers = []`, "needs the addresses of the routers"},
		{"edge", "apps", `apps = ["Web"]`, "lower-case"},
		{"edge", "apps", `apps = ["web-*"]`, "lower-case"},
		{"edge", "dns.listen", `listen = "0.0.0.0:53"`, "a specific address"},
		{"edge", "dns.listen", `listen = "localhost:53"`, "IP address"},
		{"edge", "dns.listen", `listen = "127.0.0.1:7702"`, "admin also uses port 7702"},
		{"edge", "xds.listen", `listen = "localhost:7753"`, "dns.listen also uses port 7753"},
		{"router", "http.listen", `listen = "127.0.0.1:7601"`, "grpc.listen also uses port 7601"},
		{"edge", "dns.domain", `domain = "a..b"`, "want a domain name"},
		{"edge", "certificate_only", `certificate_only = true`, "serves nothing"},
		{"edge", "dns.ttl", `ttl = -1`, "0 to 3600"},
		{"edge", "dns.rate", `rate = 0`, "at least 1"},
		{"edge", "xds.max_requests", `max_requests = -1`, "want 1 to"},
		{"edge", "xds.listen", `listen = "0.0.0.0:7701"`, "loopback"},
		{"edge", "metrics.listen", `listen = "7703"`, "want host:port"},
		{"edge", "metrics.listen", `listen = ""`, "is missing"},
		{"edge", "metrics.listen", `listen = "0.0.0.0:7702"`, "admin also uses port 7702"},
		{"edge", "metrics.advertise", `advertise = "0.0.0.0:7703"`, "other hosts cannot connect"},
		{"worker", "socket", `socket = ""`, "is missing"},
		{"worker", "address", `address = "192.0.2.1:80"`, "without a port"},
		{"worker", "address", `address = "0.0.0.0"`, "one IP address"},
		{"worker", "admin", `admin = "0.0.0.0:7802"`, "loopback"},
		{"worker", "files.dir", `dir = ""`, "needs files.dir, docker.host"},
		{"worker", "consul.token_file", `token_file = "~/token"`, "use an absolute path"},
		{"worker", "log.level", `level = "loud"`, "debug or info"},
	} {
		text := change(t, c.role, c.key, c.line)
		_, err := config.Parse(c.role, "f.toml", []byte(text))
		var problems configfile.Problems
		if !errors.As(err, &problems) || len(problems) != 1 {
			t.Errorf("%s: %v", c.line, err)
			continue
		}
		p := problems[0]
		if p.Key != c.key || !strings.Contains(p.Text, c.want) || strings.Split(text, "\n")[max(p.Line-1, 0)] != c.line {
			t.Errorf("%s: %v", c.line, p)
		}
	}
}

func TestHTTPIsOpenToOthersOnlyWithTLSAndAToken(t *testing.T) {
	section := regexp.MustCompile(`(?s)\[http\].*?\n\[`)
	for _, c := range []struct {
		http config.HTTP
		want string // key of the expected error; empty for none
	}{
		{config.HTTP{Listen: "0.0.0.0:7403", TokenFile: "token"}, "http.listen"},
		{config.HTTP{Listen: "0.0.0.0:7403", TLS: true}, "http.token_file"},
		{config.HTTP{Listen: "7403", TLS: true}, "http.listen"},
		{config.HTTP{Listen: "127.0.0.1:7403", TLS: true}, ""},
		{config.HTTP{Listen: "0.0.0.0:7403", TLS: true, TokenFile: "token"}, ""},
	} {
		text := section.ReplaceAllString(config.Example(config.RoleRegion),
			fmt.Sprintf("[http]\nlisten = %q\ntls = %v\ntoken_file = %q\n\n[", c.http.Listen, c.http.TLS, c.http.TokenFile))
		_, err := config.Parse(config.RoleRegion, "f.toml", []byte(text))
		var problems configfile.Problems
		errors.As(err, &problems)
		if len(problems) > 1 || (c.want == "") != (err == nil) || len(problems) == 1 && problems[0].Key != c.want {
			t.Errorf("%+v: %v, want a word on %q", c.http, err, c.want)
		}
	}
}

func TestEveryProblemIsSaidAtOnce(t *testing.T) {
	_, err := config.Parse(config.RoleRegion, "f.toml", []byte("fleet = \"A\"\n[log]\nlevel = \"x\"\n"))
	var problems configfile.Problems
	if !errors.As(err, &problems) {
		t.Fatal(err)
	}
	got := map[string]bool{}
	for _, p := range problems {
		got[p.Key] = true
	}
	for _, key := range []string{"fleet", "node", "region", "generation", "data", "tls.cert", "tls.key", "tls.ca", "gossip.listen", "grpc.listen", "log.level"} {
		if !got[key] {
			t.Errorf("nothing said of %s in\n%v", key, err)
		}
	}
}

func TestUnknownKeyIsRefusedWithTheNearest(t *testing.T) {
	text := config.Example(config.RoleRouter) + "\n[gprc]\nlisten = \"x\"\n"
	_, err := config.Parse(config.RoleRouter, "f.toml", []byte(text))
	line := strings.Count(text, "\n") - 1
	if err == nil || !strings.Contains(err.Error(), fmt.Sprintf("f.toml:%d:", line)) || !strings.Contains(err.Error(), "grpc") {
		t.Errorf("%v, want line %d", err, line)
	}
}

func TestAProblemOfATemplateHasTheLineOfItsOwnTable(t *testing.T) {
	const good = "[[template]]\nfrom = \"a\"\nto = \"b\"\n"
	head := config.Example(config.RoleEdge) + good
	first := strings.Count(head, "\n") + 1
	for _, c := range []struct {
		text string
		line int // in text, from 0
		want string
	}{
		{"[[template]]\nfrom = \"c\"\n" + good, 0, "template[2]: to is missing"},
		{"[[template]]\nfrom = \"c\"\nto = \"d\"\ntimeout = \"soon\"\n" + good, 3, "template[2].timeout"},
		{"[[template]]\nfrom = \"~/c\"\nto = \"d\"\n", 1, "use an absolute path"},
		{"relaod = \"true\"\n", 0, `did you mean "template.reload"?`},
		{"source = \"c\"\n", 0, `did you mean "template.from"?`},
		{"command = \"true\"\n", 0, `did you mean "template.reload"?`},
		{"min_interval = \"5\"\n", 0, "such as 5s"},
		{"partial = true\n", 0, "Move it above the first table"},
		{"check = [\"nginx\", \"-t\"]\n", 0, "want a string"},
	} {
		_, err := config.Parse(config.RoleEdge, "f.toml", []byte(head+c.text))
		if err == nil || !strings.HasPrefix(err.Error(), fmt.Sprintf("f.toml:%d:", first+c.line)) || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%q: %v; want line %d and %q", c.text, err, first+c.line, c.want)
		}
	}
}

func TestTheTemplateOfTheExampleWorksWithoutItsCommentSigns(t *testing.T) {
	head, table, _ := strings.Cut(config.Example(config.RoleEdge), "# [[template]]")
	f, err := config.Parse(config.RoleEdge, "f.toml", []byte(head+"[[template]]"+strings.ReplaceAll(table, "\n#", "\n")))
	if err != nil || len(f.(*config.Edge).Templates) != 1 || f.(*config.Edge).Templates[0].Check != "nginx -t" {
		t.Errorf("%+v, %v", f, err)
	}
}

func TestEveryKeyIsDescribed(t *testing.T) {
	for _, role := range config.AllRoles() {
		for _, f := range config.Keys(role) {
			if f.Comment == "" {
				t.Errorf("%s: %s has no description", role, f.Key)
			}
		}
	}
}

const (
	document = "../../../docs/reference/config.md"
	deployed = "../../../deploy/config"
)

func TestDocumentListsTheKeys(t *testing.T) {
	same(t, document, markdown())
}

func TestDeployedFilesAreTheExamplesAndLoad(t *testing.T) {
	for _, role := range config.AllRoles() {
		file := filepath.Join(deployed, string(role)+".toml")
		same(t, file, config.Example(role))
		if _, err := config.Load(role, file); err != nil {
			t.Error(err)
		}
	}
}

func same(t *testing.T, file, want string) {
	t.Helper()
	if *rewrite {
		if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if string(got) != want {
		t.Errorf("%s is out of date: run go test ./internal/serve/config -rewrite", file)
	}
}

func markdown() string {
	var b strings.Builder
	b.WriteString(`# Configuration files

<!-- Generated by: go test ./internal/serve/config -rewrite -->

Each role has a TOML file of its own. ` + "`firebreak init`" + ` and ` + "`firebreak join`" + ` write it for you, and this page lists
the keys that you can change. ` + "`firebreak config example --role ROLE`" + ` prints a file with every key, and
` + "`firebreak config check FILE`" + ` validates yours. An unknown key is an error.

**After you edit the configuration file, restart the process.** ` + "`SIGHUP`" + ` logs which settings have changed, but does not
apply them. Certificates, schema files, service files and the control file need no restart. The process reloads them when
they change, and ` + "`SIGHUP`" + ` forces that.

Each heading names the roles that have its keys. Parentheses give a key's default or its type. A key without them is a
string, and empty by default.
`)
	titles := []string{"All roles", "region and global and router and edge", "region and global and router", "region and global", "region and router", "region", "global", "router", "edge", "worker"}
	rows := map[string]string{}
	for _, role := range config.AllRoles() {
		for _, f := range config.Keys(role) {
			in := rolesOf(f)
			if in[0] != role || strings.HasPrefix(f.Key, "nomad.") {
				continue
			}
			title := titles[0]
			if len(in) < len(config.AllRoles()) {
				title = fmt.Sprint(in[0])
				for _, r := range in[1:] {
					title += " and " + string(r)
				}
			}
			if !slices.Contains(titles, title) {
				panic("no section " + title)
			}
			text := f.Comment
			if !f.Value.IsZero() {
				text += " (`" + config.Render(f.Value) + "`)"
			} else if f.Kind != "string" {
				text += " (" + strings.TrimSuffix(f.Kind, " of strings") + ")"
			}
			keys := "`" + f.Key + "`"
			if name, ok := strings.CutPrefix(f.Key, "consul."); ok { // both tables are a config.Agent
				keys += ", `nomad." + name + "`"
			}
			rows[title] += fmt.Sprintf("| %s | %s |\n", keys, text)
			for _, inner := range f.Table() {
				rows[title] += fmt.Sprintf("| `%s` | %s |\n", inner.Key, inner.Comment)
			}
		}
	}
	for _, title := range titles {
		fmt.Fprintf(&b, "\n## %s\n\n| key | meaning |\n|---|---|\n%s", strings.Replace(title, " and ", ", ", max(0, strings.Count(title, " and ")-1)), rows[title])
	}
	b.WriteString(`
## The control file

In an incident, you may need to stop what one process does, even when the network is down. The control file has kill
switches for that. For example, this line makes a node stop sending its data to its peers:

` + "```toml\nfreeze_egress = true\n```" + `

The key ` + "`control`" + ` names the file, and the process reads it every second. Without the file, every switch is off. If a
change makes the file invalid, all switches stay as they were, and the process raises an alarm.

| key | applies to | meaning |
|---|---|---|
`)
	for _, f := range configfile.Fields(killswitch.Switches{}) {
		var by []string
		if slices.Contains(killswitch.NodeSwitches, f.Key) {
			by = append(by, "region and global nodes")
		}
		if slices.Contains(killswitch.RouterSwitches, f.Key) {
			by = append(by, "routers")
		}
		fmt.Fprintf(&b, "| `%s` (%s) | %s | %s |\n", f.Key, strings.TrimSuffix(f.Kind, " of strings"), strings.Join(by, ", "), f.Comment)
	}
	return b.String()
}

// rolesOf lists the roles whose files have a key with the same meaning and default.
func rolesOf(f configfile.Field) []config.Role {
	var out []config.Role
	for _, role := range config.AllRoles() {
		for _, other := range config.Keys(role) {
			if other.Key == f.Key && other.Comment == f.Comment && config.Render(other.Value) == config.Render(f.Value) {
				out = append(out, role)
			}
		}
	}
	return out
}

func TestATypoHidesNothingAndIsToldOnce(t *testing.T) {
	text := strings.NewReplacer(
		"\nfleet = ", "\nflet = ", // fleet is then also missing, which is not reported again
		`level = "info"`, `level = "loud"`,
	).Replace(config.Example(config.RoleRouter))
	_, err := config.Parse(config.RoleRouter, "f.toml", []byte(text))
	var problems configfile.Problems
	if !errors.As(err, &problems) {
		t.Fatal(err)
	}
	var keys []string
	for _, p := range problems {
		keys = append(keys, p.Key)
	}
	if got, want := strings.Join(keys, " "), "flet log.level"; got != want {
		t.Errorf("told of %s, want %s:\n%v", got, want, err)
	}
}

func TestAProbeIntervalIsATimeThatFits(t *testing.T) {
	for text, want := range map[string]time.Duration{"": 0, "2s": 2 * time.Second, "200ms": 200 * time.Millisecond, "2": 0, "1ms": 0, "1m": 0, "fast": 0} {
		got, err := config.Gossip{Probe: text}.ProbeInterval()
		if got != want || (err == nil) != (want > 0 || text == "") {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
}
