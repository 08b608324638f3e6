package join

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/machineadmin"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// leaveWorker turns the worker daemon off on a host that stays. It withdraws the machines of the role's
// sources, because nothing would check them any more.
func (cfg LeaveConfig) leaveWorker(ctx context.Context) ([]Left, error) {
	f, err := cfg.Layout.LoadWorker()
	if err != nil && !cfg.Force {
		return nil, fmt.Errorf("%w\n--force removes the worker daemon anyway, but its machines stay published", err)
	} else if f == nil {
		return cfg.clearWorker(ctx)
	}
	out := Left{Role: config.RoleWorker, Kept: []string{}, Warnings: []string{}}
	ids, err := machinesOfSources(ctx, f, &out)
	switch {
	case err != nil && !cfg.Force:
		return nil, fmt.Errorf("the node does not answer, so the worker daemon's machines would stay published: "+
			"start the node, or add --force\n%w", err)
	case err != nil:
		out.Warnings = append(out.Warnings,
			"the node did not answer, so the worker daemon's machines stay published: 'firebreak machine withdraw' removes them")
	case len(ids) > 0 && !cfg.AllowShrink:
		return nil, fmt.Errorf("the worker daemon has published %d machines, which would stop getting traffic: "+
			"stop them first, or add --allow-shrink", len(ids))
	}
	if err := cfg.stopWorker(ctx); err != nil {
		return nil, err
	}
	if err == nil {
		if err := withdrawSources(ctx, f, &out); err != nil {
			return nil, fmt.Errorf("the worker daemon has stopped: run this command again to withdraw its machines\n%w", err)
		}
	}
	if err := cfg.removeWorker(ctx, &out); err != nil {
		return nil, err
	}
	return []Left{out}, nil
}

// clearWorker turns off a role whose file is missing or invalid, so that its node is unknown. It returns
// no role if it has seen no sign of one.
func (cfg LeaveConfig) clearWorker(ctx context.Context) ([]Left, error) {
	l := cfg.Layout
	_, noSecrets := os.Stat(l.SecretsDir())
	seen := hasWorker(l) || noSecrets == nil || l.Units && installation.UnitRuns(ctx, config.RoleWorker)
	if l.Units {
		if err := installation.Systemctl(ctx, config.RoleWorker, "disable", "--now"); err != nil {
			return nil, err
		}
	}
	removeAll(roleIn(l, config.RoleWorker, &config.Worker{}).RecordFile())
	renamedTo, err := l.RemoveWorker(ctx)
	if err != nil || !seen {
		return []Left{}, err
	}
	out := Left{Role: config.RoleWorker, Kept: []string{}, Warnings: []string{
		"worker.toml was missing or invalid, so the worker daemon's machines stay published: 'firebreak machine withdraw' removes them",
	}}
	if renamedTo != "" {
		out.Kept = append(out.Kept, renamedTo)
	}
	return []Left{out}, nil
}

func askNode(ctx context.Context, f *config.Worker, call client.Call) error {
	return client.Exactly(client.Settings{Socket: f.Socket}, answerWithin).AskNode(ctx, client.Region, call)
}

// roleSources names the sources of the worker daemon. A machine of any other source is another daemon's.
var roleSources = []string{"files", "docker", "consul", "nomad", "kubernetes"}

// machinesOfSources returns the ids of the worker's machines that are from roleSources. It puts the
// worker's name into out.
func machinesOfSources(ctx context.Context, f *config.Worker, out *Left) (ids []string, err error) {
	err = askNode(ctx, f, func(ctx context.Context, conn *client.Conn) error {
		s, err := conn.Region().Status(ctx, &regionv1.StatusRequest{})
		if err != nil {
			return err
		}
		out.Region, out.Name = s.GetRegion(), s.GetNode()
		all, err := machineadmin.Fetch(ctx, conn.Region(), &regionv1.ListMachinesRequest{Worker: out.Name})
		for _, m := range all {
			if slices.Contains(roleSources, trait.Of(string(m.Metadata)).Source) {
				ids = append(ids, m.ID)
			}
		}
		return err
	})
	return ids, err
}

// withdrawSources lists the machines anew, because the role may have published more before it stopped.
func withdrawSources(ctx context.Context, f *config.Worker, out *Left) error {
	ids, err := machinesOfSources(ctx, f, out)
	out.Machines = uint64(len(ids))
	for batch := range slices.Chunk(ids, 1000) {
		err = cmp.Or(err, askNode(ctx, f, func(ctx context.Context, conn *client.Conn) error {
			_, err := conn.Region().Withdraw(ctx, &regionv1.WithdrawRequest{Ids: batch})
			return err
		}))
	}
	return err
}

// hasWorker reports whether a host has the configuration file of the worker daemon.
func hasWorker(l installation.Layout) bool {
	_, err := os.Stat(l.ConfigFile(config.RoleWorker))
	return err == nil
}

// checkWorkerStops returns an error if the worker daemon runs without a unit. It has no lock file that
// would name its process.
func (cfg LeaveConfig) checkWorkerStops(ctx context.Context) error {
	f, _ := cfg.Layout.LoadWorker() // an invalid file is no reason to stay
	if f == nil || cfg.Layout.Units || !(WaitConfig{Layout: cfg.Layout, File: f}).workerRuns(ctx) {
		return nil
	}
	return fmt.Errorf("the worker daemon runs without a systemd unit: stop the process 'firebreak run --role worker -c %s', "+
		"and run this command again", cfg.Layout.ConfigFile(config.RoleWorker))
}

// stopWorker stops and disables the unit of the worker daemon, if the host has that role.
func (cfg LeaveConfig) stopWorker(ctx context.Context) error {
	if !cfg.Layout.Units || !hasWorker(cfg.Layout) {
		return cfg.checkWorkerStops(ctx)
	}
	return installation.Systemctl(ctx, config.RoleWorker, "disable", "--now")
}

// removeWorker removes the files of the worker daemon, if the host has that role. Service files stay.
func (cfg LeaveConfig) removeWorker(ctx context.Context, out *Left) error {
	if !hasWorker(cfg.Layout) {
		return nil
	}
	if f, _ := cfg.Layout.LoadWorker(); f != nil && f.Files.Dir != "" {
		if files, _ := os.ReadDir(f.Files.Dir); len(files) > 0 {
			out.Kept = append(out.Kept, f.Files.Dir)
		}
	}
	removeAll(roleIn(cfg.Layout, config.RoleWorker, &config.Worker{}).RecordFile())
	renamedTo, err := cfg.Layout.RemoveWorker(ctx)
	if renamedTo != "" {
		out.Kept = append(out.Kept, renamedTo)
	}
	return err
}
