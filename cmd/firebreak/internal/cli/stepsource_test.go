//go:build integration

package cli_test

import (
	"context"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	sources "github.com/firebreak-dev/firebreak/region/worker"
)

// daemon runs a daemon whose source lists these machines.
func (h *host) daemon(list ...sources.Machine) (stop func()) {
	source := sources.Source{Name: "test", List: func(context.Context) ([]sources.Machine, error) { return list, nil }}
	d, err := sources.New(sources.Config{Socket: h.socket, Sources: []sources.Source{source}})
	if err != nil {
		h.t.Fatal(err)
	}
	return h.scene.Go(d.Run)
}

func daemonStopsAndItsSourceForgets(s *scene) {
	w := s.one()
	stop := w.daemon(sources.Machine{ID: "source-m", App: "source", Addresses: []string{"127.0.0.1"}})
	w.has("source-m")
	stop()
	gone := s.shows(alarm.DaemonGone).tryPrints(1, "source-m")
	w.daemon()
	gone.ends()
	s.shows(alarm.MachinesMissing).run(1, "1 changed").ends()
}
