package harness

import (
	"fmt"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// ListApps sets the key apps in the edge's file, which [Host.Prepare] has written.
func (h *Host) ListApps(t testing.TB, apps ...string) {
	t.Helper()
	h.Write(t, "edge.toml", "apps = ['"+strings.Join(apps, "', '")+"']\n"+h.Read("edge.toml"))
}

// AddTemplates appends templates to the edge's file, which [Host.Prepare] has written. Only From, To,
// Check and Reload are used.
func (h *Host) AddTemplates(t testing.TB, templates ...config.Template) {
	t.Helper()
	text := h.Read("edge.toml")
	for _, template := range templates {
		text += fmt.Sprintf("\n[[template]]\nfrom = %q\nto = %q\ncheck = %q\nreload = %q\n", template.From, template.To, template.Check, template.Reload)
	}
	h.Write(t, "edge.toml", text)
}
