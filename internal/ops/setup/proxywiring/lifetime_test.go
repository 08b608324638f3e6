package proxywiring

import (
	"strings"
	"testing"
)

func TestTraefikGetsTheLifetimeOfCertificatesAtTheNextJoin(t *testing.T) {
	h := newHost(t, "traefik")
	o := Options{Kind: "traefik", ACME: "https://ca.test/dir"}
	h.wire(o)
	h.write("/edge.toml", strings.Replace(h.read("/edge.toml"), "[proxy]\nkind", "[proxy]\nacme_lifetime = '24h'\nkind", 1))
	h.wire(Options{Kind: "traefik"})
	path := kinds["traefik"].static
	static := h.read(path)
	if !strings.Contains(static, "certificatesDuration: 24\n") || !h.called("restart traefik") {
		t.Errorf("Traefik has not restarted with the lifetime:\n%s", static)
	}

	own := static[strings.Index(static, "global:"):]
	h.write(path, strings.Replace(own, "Duration: 24", "Duration: 2160", 1))
	_, err := h.plan(o)
	wantError(t, err, "copy certificatesResolvers.firebreak.acme.certificatesDuration from")
	h.write(path, own)
	h.wire(o)
}
