package files

import (
	"strings"
	"testing"
)

func TestABadOrMisplacedRouteOnlyWarns(t *testing.T) {
	const admin = "[[service]]\nname = 'admin'\nport = 1\n"
	for _, c := range []struct{ text, want, warning string }{
		{"route = 'a.example, b.example/api'", "a.example b.example/api", ""},
		{"route = ['a.example', 'b_c', 'c.example']", "a.example c.example", "a.toml:2"},
		{"route = ['a.example', 5]", "a.example", "want a string or a list"},
		{"[route]\nhost = 'a.example'", "", "want a string or a list"},
		{"routes = ['a.example']", "", "unknown key"},
		{admin + "route = 'a.example'", "", "HOST=SERVICE"},
		{"route = 'a.example=admin'\n" + admin, "a.example=admin", ""},
		{"[check]\nroute = 'a.example'", "", "unknown key"},
		{"[check.header]\nroute = 'a.example'", "", "is sent as a header"},
		{"[metadata]\nroute = ['a.example']", "", "move the line"},
		{"route = ''\n[metadata]\nroute = 'a.example'", "", ""},
		{"[metadata]\nroute = '/api'", "", ""},
	} {
		m, err := parse("a.toml", []byte("port = 8080\n"+c.text))
		warning := m.RefusedRoutes + m.Ignored
		got := strings.Join(m.Routes, " ")
		if err != nil || got != c.want || !strings.Contains(warning, c.warning) || c.warning == "" && warning != "" {
			t.Errorf("%q: got %q, %v, with the warning %q", c.text, got, err, warning)
		}
	}
}
