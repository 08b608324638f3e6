package config_test

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/file/configfile"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

func edgeWithSettings(text string) (*config.Edge, error) {
	env := map[string]string{"V4": "10.0.0.1", "V6": "fd00::1", "QUOTE": `a"b`, "LONG": strings.Repeat("a", configfile.MaxSize)}
	s, err := config.ExpandSettings("my.toml", []byte(text), func(name string) string { return env[name] })
	if err != nil {
		return nil, err
	}
	f, err := config.Parse(config.RoleEdge, "edge.toml", []byte(config.Example(config.RoleEdge)+"[[template]]\nfrom = 'a'\nto = 'b'\ncheck = 'c'\n"))
	if err != nil {
		return nil, err
	}
	return f.(*config.Edge), s.Apply(f)
}

func TestSettingsReplaceOnlyTheirKeys(t *testing.T) {
	e, err := edgeWithSettings(`# ${UNSET}
apps = []
probes = "${V4}:7704"
dns.listen = "${V6}:53"
[[template]]
from = "x"
to = "y"
reload = "echo $${HOME} $HOME $(id) ${V6}"`)
	if err != nil {
		t.Fatal(err)
	}
	if len(e.Apps) != 0 || e.Probes != "10.0.0.1:7704" || e.DNS.Listen != "[fd00::1]:53" || e.DNS.TTL != 1 || e.Home != "iad" {
		t.Errorf("got %+v", e)
	}
	want := config.Template{From: "x", To: "y", Reload: "echo ${HOME} $HOME $(id) fd00::1"}
	if len(e.Templates) != 1 || e.Templates[0] != want {
		t.Errorf("templates: %+v", e.Templates)
	}
}

func TestBadSettingsNameTheirLineAndCause(t *testing.T) {
	for text, want := range map[string]string{
		`probs = ":1"`:      `did you mean "probes"`,
		`probes = "7704"`:   "want host:port",
		`probes = ":7702"`:  "admin also uses port 7702",
		`admin = ":7702"`:   "set the key 'probes'",
		`node = "other"`:    "joining sets this key",
		`tls.key = "/k"`:    "joining sets this key",
		`home = "${UNSET}"`: "UNSET is empty",
		`home = "${QUOTE}"`: "contains a quote",
		`home = "${LONG}"`:  "over the limit",
	} {
		_, err := edgeWithSettings("\n" + text)
		if err == nil || !strings.HasPrefix(err.Error(), "my.toml:2:") || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

func FuzzSettingsNeverChangeTheIdentity(f *testing.F) {
	for _, text := range []string{`dns.listen = "${V6}:53"`, `NODE = "x"`, `tls = {key = "/k"}`, "$${A}${"} {
		f.Add(text)
	}
	plain, _ := edgeWithSettings("")
	f.Fuzz(func(t *testing.T, text string) {
		if e, err := edgeWithSettings(text); err == nil && (e.Node != plain.Node || e.TLS != plain.TLS) {
			t.Errorf("got %+v", e)
		}
	})
}
