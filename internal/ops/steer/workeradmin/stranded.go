package workeradmin

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/ops/steer/machineadmin"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Stranded returns the sorted apps that a region would lose with some machines of one worker: those that run
// there, and have no healthy machine on a worker that stays. leaving names that worker, and all that go with it.
// A worker that is drained or dead does not stay either.
func Stranded(ctx context.Context, n regionpb.RegionServiceClient, machines []machineadmin.Machine, leaving ...string) ([]string, error) {
	var apps []string
	for _, m := range machines {
		if runs(m) {
			apps = append(apps, m.App)
		}
	}
	slices.Sort(apps)
	stays := func(m machineadmin.Machine) bool { return canServe(m) && !slices.Contains(leaving, m.Worker) }
	var stranded []string
	for _, app := range slices.Compact(apps) {
		all, err := machineadmin.Fetch(ctx, n, &regionpb.ListMachinesRequest{App: app})
		if err != nil {
			return nil, fmt.Errorf("list the machines of %s: %w", app, err)
		}
		if !slices.ContainsFunc(all, stays) {
			stranded = append(stranded, app)
		}
	}
	return stranded, nil
}

func runs(m machineadmin.Machine) bool { return m.Current && (m.State == "started" || m.Asleep) }

// canServe asks for no address, because a queue worker has none.
func canServe(m machineadmin.Machine) bool {
	hasWeight := m.Weight == nil || *m.Weight > 0
	return runs(m) && hasWeight && m.Health != "failing" && !m.Drained && !m.Suspect
}

// StrandedWarning returns the warning about the apps that Stranded has found. It names all of them.
func StrandedWarning(worker string, apps []string) string {
	return fmt.Sprintf("warning: these apps have no healthy machine on the region's other workers, so they go down there without %s: %s",
		worker, strings.Join(apps, ", "))
}
