package cli_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestConfigCheckInfersTheRole(t *testing.T) {
	example := func(role string) string { return run(t, "", "config", "example", "--role", role).out }
	for _, c := range []struct {
		name, file, text string
		code             int
		says             string
	}{
		{"keys of a region node", "w1.toml", example("region"), 0, "of a region"},
		{"keys of a global node", "g1.toml", example("global"), 0, "of a global"},
		{"keys of a router", "r1.toml", example("router"), 0, "of a router"},
		{"keys of an edge", "e1.toml", example("edge"), 0, "of an edge"},
		{"a global node without a key of its own", "g1.toml", regexp.MustCompile(`(?m)^brake.*`).ReplaceAllString(example("global"), ""), 0, "of a global"},
		{"a misspelt key", "w1.toml", "regoin = 'iad'\n" + example("region"), 2, "regoin: unknown key"},
		{"the name comes before the keys", "router.toml", example("region"), 2, "no configuration of a router"},
		{"common keys alone", "x.toml", "fleet = 'acme'\n", 2, "fit several roles (region, global, router, edge): give --role"},
	} {
		file := filepath.Join(t.TempDir(), c.file)
		if err := os.WriteFile(file, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := run(t, "", "config", "check", file); got.code != c.code || !strings.Contains(got.out+got.err, c.says) {
			t.Errorf("%s: %+v", c.name, got)
		}
	}
}
