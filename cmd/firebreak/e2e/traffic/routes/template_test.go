//go:build integration

package routes

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/router/edge/proxyconfig"
)

// testTemplateCommand needs the apps of the table.
func (w *world) testTemplateCommand(t *testing.T) {
	nginx, _ := proxyconfig.Text("nginx-routes")
	const list = `{{range routes}}{{if eq .Host "far.plain.test" "shop.plain.test"}}{{.Path}}={{.App}}:{{len .Endpoints}} {{end}}{{end}}`
	for text, want := range map[string]string{
		list:  "=far:1 /api/v2=v2:1 /a.b=api:1 /api=api:1 =web:1 ",
		nginx: "upstream 0.far.plain.test.public",
	} {
		dir := t.TempDir()
		writeFile(t, dir, "from", text)
		harness.AwaitCommands(t, "the command prints "+want, func() error {
			cmd := exec.CommandContext(t.Context(), w.binary, "template", "--once", "--home", home, "--dev", w.Dir(), dir+"/from:-")
			if result := exectest.Run(t, cmd); !strings.Contains(result.Out, want) {
				return fmt.Errorf("got %v", result)
			}
			return nil
		})
	}
}
