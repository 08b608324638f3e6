package edge_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/system/boot"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	"github.com/firebreak-dev/firebreak/router/edge/template"
)

func TestAfterARebootTheFileIsFreshAlthoughTheProxyHasNotStarted(t *testing.T) {
	for name, reload := range map[string]string{"the reload fails": "false", "the reload blocks": "tail -f /dev/null"} {
		t.Run(name, func(t *testing.T) {
			r := routertest.Start(t)
			cfg := config(t, r)
			from := filepath.Join(cfg.Data, "from")
			to := filepath.Join(cfg.Data, "to")
			mark := filepath.Join(cfg.Data, "rendered-boot")
			text := []byte(`{{range endpoints "web"}}{{.IP}}{{end}}`)
			if err := errors.Join(os.WriteFile(from, text, 0o600), os.WriteFile(to, []byte("old"), 0o600), os.WriteFile(mark, []byte("earlier"), 0o600)); err != nil {
				t.Fatal(err)
			}
			cfg.Apps = []string{"web"}
			cfg.Templates = []template.Spec{{From: from, To: to, Check: "true", Reload: reload}}
			r.Set("web", routertest.Healthy("iad", "a", "10.0.0.1"))
			run(t, cfg)
			routertest.Eventually(t, "10.0.0.1", func() string {
				got, _ := os.ReadFile(to)
				return string(got)
			})
			if got, _ := os.ReadFile(mark); string(got) != boot.ID() {
				t.Errorf("the edge has recorded the boot %q", got)
			}
		})
	}
}
