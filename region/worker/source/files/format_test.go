package files

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/check"
)

// example returns the file with all keys from the guide.
func example(t testing.TB) string {
	page, err := os.ReadFile("../../../../docs/guides/service-files.md")
	if err != nil {
		t.Fatal(err)
	}
	block := regexp.MustCompile("(?s)\n## Keys\n.*?```toml\n(.*?)```").FindSubmatch(page)
	if block == nil {
		t.Fatal(`the guide has no TOML block after the heading "## Keys"`)
	}
	return string(block[1])
}

func TestEveryKeyReachesTheMachine(t *testing.T) {
	want := worker.Machine{
		ID: "web-1", App: "web", Addresses: []string{"10.0.0.7"}, Image: "web:1.4",
		Weight: new(5), HomeOnly: true, NoLastResort: true, Tags: []string{"blue"},
		Services: []worker.Service{{Name: "http", Port: 8080, Protocol: "http"}, {Name: "admin", Port: 9090}},
		Metadata: `{"team":"shop"}`, Routes: []string{"shop.example.com", "example.com/shop"},
		Check: check.Check{
			Kind: check.HTTP, Path: "/healthz", Host: "shop.example.com", Service: "admin",
			Status: "200-299", Header: "X-Forwarded-Proto: https\n",
			Interval: 10 * time.Second, Timeout: 500 * time.Millisecond, Passes: 2, Failures: 3,
		},
	}
	got, err := parse("a.toml", []byte(example(t)))
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
}

func TestShortFilesGetDefaults(t *testing.T) {
	for text, want := range map[string]worker.Machine{
		"":                                     {},
		"state = 'Stopping'":                   {State: worker.Stopping},
		"weight = 0":                           {Weight: new(0)},
		"metadata = {weight = 3}":              {Metadata: `{"weight":3}`},
		"check = 'grpc:shop.Cart'":             {Check: check.Check{Kind: check.GRPC, Path: "shop.Cart"}},
		"check = {path = '/up'}":               {Check: check.Check{Kind: check.HTTP, Path: "/up"}},
		"last_resort = true":                   {},
		"check.status = 200":                   {Check: check.Check{Kind: check.HTTP, Status: "200"}},
		"check.status = [200, '300-302']":      {Check: check.Check{Kind: check.HTTP, Status: "200,300-302"}},
		"[check.header]\nb = '1'\nState = '2'": {Check: check.Check{Kind: check.HTTP, Header: "B: 1\nState: 2\n"}},
		"[check]":                              {Check: check.Check{Kind: check.TCP}},
		"[check]\ncommand = 'test -d'":         {Check: check.Check{Kind: check.Command, Command: "test -d"}},
	} {
		want.ID, want.App, want.Services = "web", "web", []worker.Service{{Name: "http", Port: 8080}}
		got, err := parse("/dir/web.TOML", []byte("port = 8080\n"+text))
		if diff := cmp.Diff(want, got); diff != "" || err != nil {
			t.Errorf("%q: %v (-want +got):\n%s", text, err, diff)
		}
	}
}

func TestErrorsNameTheLineAndTheRemedy(t *testing.T) {
	for text, want := range map[string]string{
		"":                                     "a.toml: port: missing: write a line such as port = 8080",
		"port = '80'":                          "a.toml:1:8: port: want an integer without quotes",
		"port = 0":                             "a.toml:1:1: port: 0 is not in",
		"prot = 80":                            `did you mean "port"`,
		"port = 80\nip = '192.0.2.1'":          `a.toml:2:1: ip: unknown key; did you mean "address"`,
		"port = 80\nlast_resort = 'no'":        "last_resort: want a boolean",
		"[metadata]\nlast_resort = false":      "metadata.last_resort: move this line",
		"port = 80\n[check]\nstatus = '2xx'":   "such as 200 or 200-299,301",
		"[check.header]\nstate = 'stopping'":   "move it out of this table",
		"port = 80\napp = web":                 "want a string in straight quotes",
		"port = 80\ntags = 'blue'":             "tags: want a list of strings",
		"port = 80\ntags = ['']":               "a.toml:2:1: tags: tag",
		"home_only = 'true'":                   "home_only",
		"[metadata]\nhome_only = true":         "metadata.home_only: move this line",
		"port = 80\nweight = -1":               "a.toml:2:1: weight: -1",
		"port = 80\nstate = 'down'":            `want "running", "stopping" or "asleep"`,
		"port = 80\naddress = 'localhost'":     "write an IP address",
		"port = 80\ncheck = 'http://a:80/up'":  "write http:/up",
		"port = 80\ncheck = true":              `check: "true": want`,
		"port = 80\ncheck = 'tcp'\npasses = 2": "write a table [check] instead",
		"port = 80\n[[check]]\npath = '/'":     "check: want",
		"port = 80\n[check]\ninterval = '5'":   `a.toml:3:1: check.interval: "5": want a duration with its unit`,
		"port = 80\n[check]\ninterval = 5":     `want a duration with its unit`,
		"port = 80\n[check]\ntimeout = '1ms'":  "a.toml:2:2: check: timeout 1ms: want",
		"port = 80\n[check]\nservice = 'db'":   `no service "db"`,
		"port = 80\n[metadata]\nweight = 0":    "a.toml:3:1: metadata.weight: move this line above the file's first [table]",
		"port = 80\nmetadata = 'a'":            "metadata: want a table",
		"port = 80\nmetadata.a = nan":          "put the value in quotes",
		"port = 80\nmetadata.firebreak = 1":    "is reserved",
		"port = 80\n[[service]]\nport = 81":    `a.toml:2:3: service[1]: duplicate service name "http"`,
		"port = 80\n[check]\ncommand = ['a']":  `a.toml:3:1: check.command: want one shell command as a string, such as`,
		"check = 'tcp'\ninterval = '1s'":       "write a table [check] instead",
		"check = 'http'\n[check.header]":       "write a table [check] instead",
		"check = 'tcp'\n[check]\npasses = 2":   "use one of the two",
		"port = 80\n[check]\ncheck = 'tcp'":    "use one of the two",
		"port = 80\ntags = ['a,b']":            "write each tag in its own quotes",
		"[[service]]\nname = 'db'":             "service[1]: port 0",
	} {
		if _, err := parse("a.toml", []byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

// A daemon that starts with a broken file must know which machine to leave as it is.
func TestABrokenFileStillGivesItsID(t *testing.T) {
	for text, want := range map[string]string{
		"id = 'web-1'\nport = x":               "web-1",
		"port = x\nid = \"web-1\" # the first": "web-1",
		"port = x\n[metadata]\nid = 'other'":   "a",
	} {
		if m, err := parse("a.toml", []byte(text)); err == nil || m.ID != want {
			t.Errorf("%q: id %q, %v, want %q", text, m.ID, err, want)
		}
	}
}

func TestAnUnknownKeyOnlyWarns(t *testing.T) {
	for text, want := range map[string]string{
		"name = 'web'\ncheck.passes = 2":          `a.toml:2:1: name: unknown key; did you mean "app"`,
		"[check]\nhttp = '/up'\npasses = 2":       `did you mean "check.path"`,
		"[check]\npasses = 2\nstate = 'stopping'": "Move it above the first table",
		"[later]\na = 1\n[check]\npasses = 2":     "later: unknown key",
	} {
		m, err := parse("a.toml", []byte("port = 80\n"+text))
		if err != nil || !strings.Contains(m.Ignored, want) || len(m.Services) != 1 || m.Check.Passes != 2 {
			t.Errorf("%q: %+v, %v, want the warning %q", text, m, err, want)
		}
	}
}

func TestNoProblemHasTheValueOfAHeader(t *testing.T) {
	for _, text := range []string{
		"[check.header]\nToken = secret", "[check]\nheader = {Token = secret}", "check = {header = {Token = secret}}",
		"check.header.Token = secret", "[check]\nheader = {\nToken = secret\n}", "[check]\nheader = 'Token: secret'",
		"[check]\nheader = ['Token: secret']", "[check.header]\nToken = ['secret']", "[check.header]\nToken = \"secret\\n\"",
		"[check.header]\n'Token: secret' = ''", "[check.headers]\nToken = 'secret'", "[check.headers]\nToken = secret",
		"[check]\nkind = 'tcp'\nheader.Token = 'secret'", "check = 'http'\n[check.header]\nToken = 'secret'",
	} {
		m, err := parse("a.toml", []byte("port = 80\n"+text))
		if got := fmt.Sprint(err, m.Ignored); !strings.Contains(got, "a.toml:") || strings.Contains(got, "secret") {
			t.Errorf("%q: %s", text, got)
		}
	}
}

func TestNoProblemHasTheCredentialsOrQueryOfACheck(t *testing.T) {
	for _, text := range []string{
		"check = 'http://me:secret@a/up?key=secret'", "check = http:/up?key=secret", "check = 'http:/up?key=a secret'",
		"check = 'curl -u me:secret a'", "[check]\ncommand = curl -u me:secret a", "[check]\npath = /up?key=secret",
		"[check]\nkind = 'http:/up?key=secret'", "[check]\nhost = 'me:secret@a'", "check = {path = /up?key=secret}",
	} {
		if _, err := parse("a.toml", []byte("port = 80\n"+text)); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(example(f))
	f.Add("port = 1\nlater = 1\n[check]\nstatus = [200]\n[check.header]\nA = b")
	f.Add("port = 1\ncheck = 'tcp'\nmetadata = {a = [1979-05-27]}")
	f.Fuzz(func(t *testing.T, text string) {
		m, err := parse("a.toml", []byte(text))
		usable := len(m.Services) > 0 && m.Check.Validate() == nil && (m.Metadata == "" || json.Valid([]byte(m.Metadata)))
		if m.ID == "" || err == nil && !usable {
			t.Errorf("%+v, %v", m, err)
		}
	})
}

func TestOneNameMayBeBothTCPAndUDP(t *testing.T) {
	m, err := parse("a.toml", []byte("[[service]]\nname = 'dns'\nport = 53\n[[service]]\nname = 'dns'\nport = 53\nprotocol = 'udp'"))
	if len(m.Services) != 2 || err != nil {
		t.Errorf("%v, %v", m.Services, err)
	}
}
