//go:build integration

package bootstrap_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/bootstrap"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

func TestInitFinishesWhatIsLeftAndThenChangesNothing(t *testing.T) {
	if testing.Short() {
		t.Skip("it runs processes")
	}
	program := harness.Build(t, "cmd/firebreak")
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
