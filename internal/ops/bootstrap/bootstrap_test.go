package bootstrap_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/lab/loopback"
	"github.com/firebreak-dev/firebreak/internal/lab/real"
	"github.com/firebreak-dev/firebreak/internal/ops/bootstrap"
	"github.com/firebreak-dev/firebreak/internal/ops/host"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// The tests of package join run Init with units, and after the loss of all global nodes.

func newConfig(t *testing.T) bootstrap.Config {
	dir, err := os.MkdirTemp("", "init") // t.TempDir is too long for a socket
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	t.Setenv("XDG_CONFIG_HOME", dir)
	l, err := host.Open(dir)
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

func TestInitFinishesWhatIsLeftAndThenChangesNothing(t *testing.T) {
	if testing.Short() {
		t.Skip("it runs processes")
	}
	program, err := real.Build(context.Background(), "cmd/firebreak")
	must(t, err)
	cfg := newConfig(t)
	l := cfg.Layout
	if _, err := bootstrap.Init(t.Context(), cfg); err == nil || !strings.Contains(err.Error(), "process exited") {
		t.Fatalf("with a global node that ends at once: %v", err)
	}
	authority := files(t, l.Config)[filepath.Join(l.AuthorityDir(), identity.AuthorityCert)]
	cfg.Program = program
	// Each list is what an init lacks that was killed at some point, the latest first.
	for _, missing := range [][]string{
		{}, {"firebreak"}, {"firebreak", "region.toml"}, {"firebreak", "region.toml", "tls/region.pem", "router.toml"},
		{"firebreak", "region.toml", "router.toml", "global", "global.toml", "operator/operator.pem"},
	} {
		for _, name := range missing {
			must(t, os.RemoveAll(filepath.Join(l.Config, name)))
		}
		r, err := bootstrap.Init(t.Context(), cfg)
		if err != nil || len(r.Roles) != 3 || r.Roles[2].Run != l.RunCommand(config.RoleRegion) ||
			r.AuthorityKey == "" {
			t.Fatalf("without %v: %+v, %v", missing, r, err)
		}
		if all, err := client.ReadContexts(); err != nil || all.Current != "acme" ||
			all.Contexts["acme"].Router[0] != cfg.Address+":7601" {
			t.Fatalf("without %v: %+v, %v", missing, all, err)
		}
	}
	if files(t, l.Config)[l.Files(config.RoleRegion).CA] != authority {
		t.Error("the authority was replaced")
	}

	must(t, os.RemoveAll(l.AuthorityDir()))
	before := files(t, l.Config)
	if r, err := bootstrap.Init(t.Context(), cfg); err != nil || r.AuthorityKey != "" {
		t.Fatalf("after the authority has left the host: %+v, %v", r, err)
	}
	if diff := cmp.Diff(before, files(t, l.Config)); diff != "" {
		t.Errorf("the repetition has changed files:\n%s", diff)
	}
	must(t, os.RemoveAll(l.OperatorDir()))
	if _, err := bootstrap.Init(t.Context(), cfg); err == nil || !strings.Contains(err.Error(), "--authority") {
		t.Errorf("without authority and operator: %v", err)
	}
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
