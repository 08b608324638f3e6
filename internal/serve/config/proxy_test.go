package config_test

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

func TestMistakesInProxyAreNamed(t *testing.T) {
	const caddy = "kind = 'caddy'\n"
	for lines, want := range map[string]string{
		"http = ':80'":                                          "proxy.kind: is missing",
		"kind = 'apache'":                                       "want caddy or traefik",
		caddy + "http = '80'":                                   "such as :80",
		caddy + "https = 'example.com:443'":                     "optional IP address",
		caddy + "http = ':80'\nhttps = ':80'":                   "its own port",
		caddy + "private = ':81'":                               "want an IP address",
		caddy + "private = '0.0.0.0:81'":                        "every app public",
		caddy + "http = '10.0.0.1:80'\nprivate = '10.0.0.1:80'": "also a public listener",
		caddy + "domains = ['*.example.com']":                   "includes all names below it",
		caddy + "acme = 'on'":                                   "URL of an ACME directory",
		caddy + "acme_lifetime = '24h'":                         "only Traefik",
		"kind = 'traefik'\nacme_lifetime = '90m'":               "want whole hours",
		"kind = 'nginx'\nacme = 'https://ca.test/dir'":          "does not speak ACME",
		caddy + "certificates = 'certs'":                        "absolute path",
		caddy + "settings = '/my settings'":                     "without spaces",
		caddy + "count = '0.0.0.0:7704'":                        "a loopback address",
		"kind = 'haproxy'\ncount = '127.0.0.1:7704'":            "absolute path",
		"kind = 'envoy'\ncount = 'off'":                         "remove this key",
		caddy + "idle_timeout = '15'":                           "such as 90s",
		caddy + "idle_timeout = '0s'":                           "from 1s to 24h",
		caddy + "idle_timeout = '1500ms'":                       "whole seconds",
		caddy + "trusted_balancers = ['lb.example.com']":        "want an IP address or a CIDR range",
		caddy + "trusted_balancers = ['10.0.0.0/33']":           "want an IP address or a CIDR range",
		caddy + "trusted_balancers = ['::ffff:10.0.0.1']":       "want an IP address or a CIDR range",
	} {
		text := config.Example(config.RoleEdge) + "[proxy]\n" + lines
		if _, err := config.Parse(config.RoleEdge, "edge.toml", []byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", lines, err, want)
		}
	}
}

func TestTheExampleHasAValidProxyTableOnlyAsAComment(t *testing.T) {
	before, table, ok := strings.Cut(config.Example(config.RoleEdge), "# [proxy]")
	if !ok || strings.Contains(before, "[proxy]") {
		t.Fatal("the table [proxy] is not a comment")
	}
	text := before + "[proxy]" + strings.ReplaceAll(table, "\n# ", "\n")
	if _, err := config.Parse(config.RoleEdge, "edge.toml", []byte(text)); err != nil {
		t.Error(err)
	}
}
