//go:build integration

package hosts

import "github.com/firebreak-dev/firebreak/internal/fleet"

// dockerRunForGood starts a container of each app, which Docker starts again at each boot.
func (w *world) dockerRunForGood(h worker, apps ...fleet.App) {
	for _, app := range apps {
		run(w.t, h.Host, "docker update --restart unless-stopped "+w.dockerRun(h, app))
	}
}
