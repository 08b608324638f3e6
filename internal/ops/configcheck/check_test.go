package configcheck_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/ops/configcheck"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

func TestFileInfersTheRole(t *testing.T) {
	region, global := config.Example(config.RoleRegion), config.Example(config.RoleGlobal)
	withoutBrake := regexp.MustCompile(`(?m)^brake.*`).ReplaceAllString(global, "")
	for _, c := range []struct {
		name, file, text string
		role             string // empty if the file is refused
		why              string
	}{
		{"keys of a region node", "w1.toml", region, "a region", ""},
		{"keys of a global node", "g1.toml", global, "a global", ""},
		{"keys of a router", "r1.toml", config.Example(config.RoleRouter), "a router", ""},
		{"keys of an edge", "e1.toml", config.Example(config.RoleEdge), "an edge", ""},
		{"a global node without a key of its own", "g1.toml", withoutBrake, "a global", ""},
		{"a misspelt key", "w1.toml", "regoin = 'iad'\n" + region, "", "regoin: unknown key"},
		{"the name comes before the keys", "router.toml", region, "", "no configuration of a router"},
		{"common keys alone", "x.toml", "fleet = 'acme'\n", "",
			"fit several roles (region, global, router, edge): give --role"},
	} {
		file := filepath.Join(t.TempDir(), c.file)
		if err := os.WriteFile(file, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		role, _, err := configcheck.File("", file)
		if c.role != "" && (err != nil || configcheck.WithArticle(role) != c.role) {
			t.Errorf("%s: role %q, %v", c.name, role, err)
		}
		if c.role == "" && (err == nil || !strings.Contains(err.Error(), c.why)) {
			t.Errorf("%s: %v, want %q", c.name, err, c.why)
		}
	}
}
