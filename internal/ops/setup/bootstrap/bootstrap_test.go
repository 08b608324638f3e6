package bootstrap_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/bootstrap"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
)

// The tests of package join run Init with units, and after the loss of all global nodes.

func newConfig(t *testing.T) bootstrap.Config {
	dir, err := os.MkdirTemp("", "init") // t.TempDir is too long for a socket
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	t.Setenv("XDG_CONFIG_HOME", dir)
	l, err := installation.Open(dir)
	must(t, err)
	return bootstrap.Config{
		Layout: l, Fleet: "acme", Region: "iad", Name: "h1", Address: loopback.Host(), TTL: time.Hour,
		Program: "false", Note: func(text string) { t.Log(text) },
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// files returns all configuration files, keys and certificates.
func files(t *testing.T, dir string) map[string]string {
	out := map[string]string{}
	for _, pattern := range []string{"*.toml", "*/*.toml", "*/*.pem", "*/*.key"} {
		paths, _ := filepath.Glob(filepath.Join(dir, pattern))
		for _, path := range paths {
			text, err := os.ReadFile(path)
			must(t, err)
			out[path] = string(text)
		}
	}
	return out
}

func TestWrongFlagsWriteNothing(t *testing.T) {
	other, err := identity.NewAuthority("other", time.Now())
	must(t, err)
	dir := t.TempDir()
	must(t, other.Save(dir))
	for want, change := range map[string]func(*bootstrap.Config){
		"fleet name":             func(c *bootstrap.Config) { c.Fleet = "Acme Inc" },
		"region name":            func(c *bootstrap.Config) { c.Region = "IAD" },
		"node name":              func(c *bootstrap.Config) { c.Name = "h_1" },
		"locality":               func(c *bootstrap.Config) { c.Locality = "US East" },
		"--ttl":                  func(c *bootstrap.Config) { c.TTL = time.Second },
		"--address":              func(c *bootstrap.Config) { c.Address = "0.0.0.0" },
		"belongs to fleet other": func(c *bootstrap.Config) { c.Authority = dir },
		"load CA":                func(c *bootstrap.Config) { c.Authority = dir + "/typo" },
	} {
		cfg := newConfig(t)
		change(&cfg)
		_, err := bootstrap.Init(t.Context(), cfg)
		if exit.Code(err) != exit.Usage || !strings.Contains(err.Error(), want) ||
			len(files(t, cfg.Layout.Config)) > 0 {
			t.Errorf("%s: %v; files %v", want, err, files(t, cfg.Layout.Config))
		}
	}
}
