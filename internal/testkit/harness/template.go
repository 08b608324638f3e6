package harness

import (
	"fmt"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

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
