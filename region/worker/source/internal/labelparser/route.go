package labelparser

import (
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/route/routecheck"
	"github.com/firebreak-dev/firebreak/region/worker"
)

func isRoute(name string) bool { return name == "route" || strings.HasPrefix(name, "route.") }

// addRoutes applies the key "route" or "route.SERVICE". The daemon checks each route, so that a bad
// one costs only itself.
func (s *Settings) addRoutes(name, value string) {
	service, named := strings.CutPrefix(name, "route.")
	for _, text := range routecheck.Split(value) {
		if named {
			text += "=" + service
		}
		s.Routes = append(s.Routes, text)
	}
}

// Warn adds a text, which may be empty, to the alarm about a machine's settings.
func Warn(m *worker.Machine, text string) {
	if m.Ignored != "" && text != "" {
		m.Ignored += "; "
	}
	m.Ignored += text
}
