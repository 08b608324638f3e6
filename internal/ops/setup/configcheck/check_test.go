package configcheck_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/ops/setup/configcheck"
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
		{"keys of the worker daemon", "w.toml", "socket = '/s'\n[files]\ndir = '/nowhere'\n", "the worker daemon", ""},
		{"a global node without a key of its own", "g1.toml", withoutBrake, "a global", ""},
		{"a misspelt key", "w1.toml", "regoin = 'iad'\n" + region, "", "regoin: unknown key"},
		{"a syntax error", "w1.toml", "fleet = acme\n", "", "w1.toml:1:9: fleet: "},
		{"the name comes before the keys", "router.toml", region, "", "not a valid configuration for a router"},
		{"a region node in worker.toml", "worker.toml", region, "a region", ""},
		{"an empty worker.toml", "worker.toml", "", "", "not a valid configuration for the worker daemon"},
		{"common keys alone", "x.toml", "fleet = 'acme'\n", "",
			"match several roles (region, global, router, edge): give --role"},
	} {
		file := filepath.Join(t.TempDir(), c.file)
		if err := os.WriteFile(file, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		role, _, err := configcheck.File(t.Context(), "", file)
		if c.role != "" && (err != nil || configcheck.WithArticle(role) != c.role) {
			t.Errorf("%s: role %q, %v", c.name, role, err)
		}
		if c.role == "" && (err == nil || !strings.Contains(err.Error(), c.why)) {
			t.Errorf("%s: %v, want %q", c.name, err, c.why)
		}
	}
}

func TestEveryBadServiceFileIsNamed(t *testing.T) {
	dir, file := t.TempDir(), filepath.Join(t.TempDir(), "worker.toml")
	for path, text := range map[string]string{
		file:               "socket = '/s'\n[files]\ndir = '" + dir + "'\n",
		dir + "/good.toml": "port = 80",
		dir + "/typo.toml": "prot = 80",
		dir + "/web.json":  "{}",
		dir + "/A.b.toml":  "port = 81",
		dir + "/a.B.toml":  "port = 82",
		dir + "/日本.toml":   "port = 83",
		dir + "/dns.toml":  "port = 53\nprotocol = 'udp'\ncheck = 'tcp'",
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	_, _, err := configcheck.File(t.Context(), "", file)
	if err == nil || strings.Contains(err.Error(), "good") {
		t.Fatalf("got %v", err)
	}
	for _, want := range []string{
		"typo.toml:1", "web.json", "machine A.b:", "machine a.B:", "machine 日本:", "machine dns:",
	} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("no %q in %v", want, err)
		}
	}
}
