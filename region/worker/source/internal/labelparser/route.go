package labelparser

import (
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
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

// DropDefaultRoutes removes the routes that name no service other than http, and returns one of them, or
// "". A source calls it if it had to guess that service's port, because a guess must not become public.
func DropDefaultRoutes(m *worker.Machine) (dropped string) {
	m.Routes = slices.DeleteFunc(m.Routes, func(text string) bool {
		label, err := route.ParseLabel(text)
		if err != nil || label.Service != route.DefaultService {
			return false
		}
		dropped = text
		return true
	})
	return dropped
}

// Warn adds a text, which may be empty, to the alarm about a machine's settings.
func Warn(m *worker.Machine, text string) {
	if m.Ignored != "" && text != "" {
		m.Ignored += "; "
	}
	m.Ignored += text
}
