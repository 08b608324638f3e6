package proxywiring

import (
	"regexp"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

var countKey = regexp.MustCompile(`(?m)^count = .*\n`)

func TestJoiningAgainTurnsCountingOnUnlessItIsOff(t *testing.T) {
	for _, name := range []string{"caddy", "haproxy", "nginx", "traefik"} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t, name)
			o := Options{Kind: name, ACME: "off"}
			want := h.wire(o).Edge.Proxy.Count
			h.write("/edge.toml", countKey.ReplaceAllString(h.read("/edge.toml"), "count = 'off'\n"))
			if got := h.wire(o).Edge.Proxy.Count; got != config.CountOff || strings.Contains(h.read(kinds["traefik"].static), "metrics") {
				t.Errorf("counting was off, and is now %q", got)
			}
			h.write("/edge.toml", countKey.ReplaceAllString(h.read("/edge.toml"), ""))
			if p := h.wire(o); want == "" || p.Edge.Proxy.Count != want || len(p.Warnings) > 0 {
				t.Errorf("got %q with the warnings %q, want %q", p.Edge.Proxy.Count, p.Warnings, want)
			}
			if static := h.read(kinds["traefik"].static); name == "traefik" && (!strings.Contains(static, want) || !h.called("restart traefik")) {
				t.Errorf("Traefik has not restarted with its entry point:\n%s", static)
			}
		})
	}
}

func TestTheUsersOwnTraefikCountsOnceItHasThePrintedSettings(t *testing.T) {
	const static = "providers: {file: {directory: /mine}}\naccessLog: {}\nentryPoints:\n  web: {}\n  websecure: {}\n"
	h := newHost(t, "traefik")
	h.write(kinds["traefik"].static, static)
	o := Options{Kind: "traefik", ACME: "off"}
	p, err := h.plan(o)
	must(t, err)
	printed := regexp.MustCompile(`add '(metrics.*)' and the entry point '(firebreak-count.*})' to`).FindStringSubmatch(strings.Join(p.Warnings, "\n"))
	if p.Edge.Proxy.Count != "" || printed == nil {
		t.Fatalf("got %q with the warnings %q", p.Edge.Proxy.Count, p.Warnings)
	}
	h.write(kinds["traefik"].static, static+"  "+printed[2]+"\n"+printed[1]+"\n")
	p, err = h.plan(o)
	must(t, err)
	if p.Edge.Proxy.Count == "" {
		t.Errorf("counting stays off: %q", p.Warnings)
	}
}

func TestCaddyDoesNotCountBesideALogOfAllRequests(t *testing.T) {
	h := newHost(t, "caddy")
	h.write("/bin/caddy adapt", `{"logging":{"logs":{"all":{}}}}`)
	p := h.wire(Options{Kind: "caddy"})
	if p.Edge.Proxy.Count != "" || len(p.Warnings) != 1 || !strings.Contains(p.Warnings[0], "the log all") {
		t.Errorf("got %q with the warnings %q", p.Edge.Proxy.Count, p.Warnings)
	}
}

func TestUnderSELinuxNginxCountsOnlyOnRequest(t *testing.T) {
	h := newHost(t, "nginx")
	h.write(selinuxDir+"/enforce", "1")
	p := h.wire(Options{Kind: "nginx"})
	printed := regexp.MustCompile(`set proxy.(count = "127[^"]*")`).FindStringSubmatch(strings.Join(p.Warnings, "\n"))
	if p.Edge.Proxy.Count != "" || printed == nil {
		t.Fatalf("got %q with the warnings %q", p.Edge.Proxy.Count, p.Warnings)
	}
	h.write("/edge.toml", strings.Replace(h.read("/edge.toml"), "[proxy]\nkind", "[proxy]\n"+printed[1]+"\nkind", 1))
	if p := h.wire(Options{Kind: "nginx"}); p.Edge.Proxy.Count == "" || len(p.Warnings) > 0 {
		t.Errorf("got %q with the warnings %q", p.Edge.Proxy.Count, p.Warnings)
	}
}
