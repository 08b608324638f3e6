package cli

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/internal/ops/deploy/fleetdeploy"
	"github.com/firebreak-dev/firebreak/internal/ops/deploy/hostdeploy"
)

// fleetFlags holds the flags with which deploy runs on other hosts.
type fleetFlags struct {
	hosts []string
	dir   string
	env   []string
}

func (f *fleetFlags) add(c *cobra.Command) {
	c.Flags().StringArrayVar(&f.hosts, "hosts", nil, "deploy on these `HOSTS` by ssh; separate them by commas or white space")
	c.Flags().StringVar(&f.dir, "dir", "", "with --hosts: the project's `DIRECTORY` there (default: the login directory)")
	c.Flags().StringArrayVar(&f.env, "env", nil, "with --hosts: set `NAME=VALUE` for Compose there; repeatable")
}

// request returns the deploy of req on all hosts.
func (f *fleetFlags) request(req hostdeploy.Request) fleetdeploy.Request {
	flags := []string{"--timeout=" + req.Timeout.String(), "--pause=" + req.Pause.String(), "--drain-timeout=" + req.DrainTimeout.String()}
	switches := map[string]bool{"--no-trial": req.NoTrial, "--no-migrate": req.NoMigrate, "--ready": req.Ready}
	for _, name := range slices.Sorted(maps.Keys(switches)) {
		if switches[name] {
			flags = append(flags, name)
		}
	}
	for _, service := range req.ShareVolumes {
		flags = append(flags, "--share-volumes="+service)
	}
	for _, edge := range req.IgnoredEdges {
		flags = append(flags, "--ignore-edge="+edge)
	}
	return fleetdeploy.Request{
		Hosts: strings.Fields(strings.ReplaceAll(strings.Join(f.hosts, " "), ",", " ")), Dir: f.dir, Env: f.env,
		Flags: flags, Services: req.Services, Rollback: req.Rollback, Check: req.Check,
	}
}

func (e *env) deployFleet(ctx context.Context, req fleetdeploy.Request) error {
	hosts, failure := fleetdeploy.Run(ctx, req, e.err)
	if hosts == nil {
		return failure
	}
	return cmp.Or(failure, e.print(map[string]any{"hosts": hosts}, func() error {
		var rows [][]string
		for _, h := range hosts {
			rows = append(rows, []string{h.Host, cmp.Or(h.Region, "-"), string(h.State), cmp.Or(strings.Join(h.Changed, ", "), "-")})
		}
		return e.table([]string{"HOST", "REGION", "STATE", "CHANGED"}, rows)
	}))
}

const deployFleetJSON = `
hosts | with --hosts, instead of the keys above: those keys for each host, and:
  host | as you have named it
  state | deployed, untouched, failed, taken-back or unreachable
`
