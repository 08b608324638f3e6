//go:build integration

package proxywiring

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

func TestALogOfCaddyThatCountingWouldChangeIsFoundAndItsRemedyWorks(t *testing.T) {
	caddy, err := realproxy.Caddy.Program()
	if err != nil {
		need.Missing(t, "%v", err)
	}
	find := func(text string) error {
		const routes = "\nhttp://*.routes.test {\nlog firebreak {\noutput discard\n}\n}\n"
		path := filepath.Join(t.TempDir(), "Caddyfile")
		must(t, os.WriteFile(path, []byte(text+routes), 0o600))
		adapted, err := run(t.Context(), caddy, "adapt", "--config", path)
		must(t, err)
		return findSharedLog(adapted)
	}
	for _, c := range []struct{ bad, want, good string }{
		{"{\nlog all {\noutput stdout\n}\n}", "'exclude http.log.access.firebreak'", "{\nlog all {\nexclude http.log.access.firebreak\n}\n}"},
		{"{\nlog web {\ninclude http\n}\n}", "the log web", "{\nlog web {\ninclude http\nexclude http.log.access.firebreak\n}\n}"},
		{"{\nlog {\ninclude tls\n}\n}", "give that log a name", "{\nlog mine {\ninclude tls\n}\n}"},
		{"*.a.test {\nlog\n}", "log of *.a.test", "*.a.test {\nlog {\nhostnames b.a.test\n}\n@b host b.a.test\nrespond @b 200\n}"},
		{"a.test {\nlog {\nhostnames shop.test\n}\n}", "log of shop.test", "a.test {\nlog\n}\n:8080 {\nlog\n}"},
	} {
		wantError(t, find(c.bad), c.want)
		must(t, find(c.good))
	}
}
