package join

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

func TestACopyOnTheSameMachineLeavesTheOriginalsFilesAlone(t *testing.T) {
	original := installation.Layout{Config: t.TempDir()}
	copied := installation.Layout{Config: t.TempDir()}
	f := &config.Router{}
	f.TLS.Cert = filepath.Join(original.Config, "tls", "router.pem")
	for _, path := range []string{f.TLS.Cert, original.ConfigFile(config.RoleRouter), copied.ConfigFile(config.RoleRouter)} {
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := setAside(t.Context(), copied, config.RoleRouter, f); err == nil {
		t.Error("the copy has left without an error")
	}
	if _, err := os.Stat(f.TLS.Cert); err != nil {
		t.Errorf("the original has lost its certificate: %v", err)
	}
}
