package exposure_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/ops/setup/exposure"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

func TestTheFirstRestartThatClosesPublicPortsNeedsADecision(t *testing.T) {
	const docker = "[docker]\nhost = 'unix:///nowhere/docker.sock'\n" // an engine that does not answer may have machines
	for _, tc := range []struct {
		name, text, address, saved string
		want                       string // in the error; empty for none
	}{
		{"public", docker, "192.0.2.1", "edges/192.0.2.20", "to all but: private networks, 192.0.2.20\n"},
		{"a name", docker, "iad-1.example.com", "", "private_networks = []"},
		{"private", docker, "100.64.0.1", "", ""},
		{"closed already", docker, "192.0.2.1", "networks", ""},
		{"decided", "private_networks = []\n" + docker, "192.0.2.1", "", ""},
		{"no containers", "[files]\ndir = '/nowhere'\n", "192.0.2.1", "", ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			f, err := config.Parse(config.RoleWorker, "worker.toml", []byte("socket = '/nowhere/region.sock'\n"+tc.text))
			if err != nil {
				t.Fatal(err)
			}
			saved := t.TempDir()
			if err := os.MkdirAll(filepath.Join(saved, tc.saved), 0o700); err != nil {
				t.Fatal(err)
			}
			err = exposure.CheckRestart(t.Context(), f.(*config.Worker), tc.address, saved)
			if (err == nil) != (tc.want == "") || err != nil && !strings.Contains(err.Error(), tc.want) {
				t.Errorf("got %v, want %q", err, tc.want)
			}
		})
	}
}
