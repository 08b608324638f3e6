package configcheck_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

func TestAnUpgradeNamesForeignWildcardsWithoutAnAcceptance(t *testing.T) {
	const accept = "firebreak route accept '*.test' shop --home iad"
	for _, tc := range []struct{ name, wildcard, wantErr, wantNote string }{
		{"older than the home's path", `"since": "2026-01-01T00:00:00Z"`, "free paths of shop.test: run " + accept, ""},
		{"newer", `"since": "2026-03-01T00:00:00Z"`, "<nil>", "a new edge serves it only after " + accept},
		{"accepted", `"since": "2026-01-01T00:00:00Z", "accepted": true`, "<nil>", ""},
	} {
		h := newEdgeHost(t)
		h.edit("[dns]", "home = 'iad'\n[dns]")
		h.save("", "iad shop.test/api", "fra *.test")
		h.write("data/"+core.RoutesFile, `{"fleet": "acme", "home": "iad", "routes": [
			{"host": "shop.test", "path": "/api", "app": "shop", "service": "http", "protocol": "http", "region": "iad", "since": "2026-02-01T00:00:00Z"},
			{"host": "*.test", "app": "shop", "service": "http", "protocol": "http", "region": "fra", `+tc.wildcard+`}]}`)
		notes, err := h.check()
		if !strings.Contains(fmt.Sprint(err), tc.wantErr) || strings.Contains(notes, accept) != (tc.wantNote != "") || !strings.Contains(notes, tc.wantNote) {
			t.Errorf("%s: got %q, %v", tc.name, notes, err)
		}
	}
}
