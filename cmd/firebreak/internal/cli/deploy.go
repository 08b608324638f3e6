package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/deploy/connection"
	"github.com/firebreak-dev/firebreak/internal/ops/deploy/hostdeploy"
)

func deployCommand(e *env) *cobra.Command {
	req := hostdeploy.Request{Timeout: time.Minute, Pause: 10 * time.Second, DrainTimeout: 90 * time.Second}
	var remote fleetFlags
	c := e.withOutputFlag(&cobra.Command{
		Use: "deploy [SERVICE...]", Short: "Replace Compose services, and go back if the release is bad",
		Long: `Replace the containers of Docker Compose services without a failed request. Run
it on the worker, in the project's directory, as root or as a member of the
groups docker and firebreak. Without SERVICE, it deploys those that have changed.

It runs a service's one-shot dependencies, such as a migration, and starts the
new containers beside the old ones. They get 5% of the region's traffic, then
half of their full share, and then all of it. If they exit, or fail clearly more
requests than the old ones, it removes them and exits with 1. Otherwise it
drains the old containers, waits for their open requests, and removes them.

It keeps the old release for --rollback. Going back undoes no migration. If the
command is killed, run it again: it first finishes or undoes the earlier run.

With --hosts, it runs on those workers by your ssh, one region after the other.
A bad verdict takes the changed hosts back. It skips a host that ssh does not
reach, and then exits with 4.`,
		Annotations: jsonhelp.Section(deployJSON, deployFleetJSON),
		Example: `  firebreak deploy web
  firebreak deploy --rollback
  firebreak deploy web --hosts a1,a2,b1 --dir /srv/shop --env TAG=v2`,
		Args: cobra.ArbitraryArgs, ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, services []string) error {
			if req.Timeout == 0 {
				return exit.Usagef("--timeout must be more than 0")
			}
			req.Services = services
			if remote.hosts != nil {
				return e.deployFleet(c.Context(), remote.request(req))
			}
			if remote.dir != "" || remote.env != nil {
				return exit.Usagef("--dir and --env need --hosts: on a worker, use cd and the environment")
			}
			return e.deployHere(c.Context(), req)
		},
	})
	f := c.Flags()
	f.BoolVar(&req.Rollback, "rollback", false, "return to the release before the last deploy")
	f.BoolVar(&req.Check, "check", false, "change nothing, and only refuse what a deploy would refuse")
	f.BoolVar(&req.NoTrial, "no-trial", false, "give the new containers their full share at once, and judge no request")
	f.BoolVar(&req.NoMigrate, "no-migrate", false, "run no one-shot dependency, since another host has done that")
	f.StringSliceVar(&req.ShareVolumes, "share-volumes", nil, "let old and new containers of this `SERVICE` write to the same volumes; never for a database")
	f.BoolVar(&req.Ready, "ready", false, "ask no edge, and only wait until the new containers are healthy")
	f.StringArrayVar(&req.IgnoredEdges, "ignore-edge", nil, "do not wait for the edge with this `NAME`; repeatable")
	f.Var(secondsFlag{&req.Timeout}, "timeout", "limit of each wait for containers or edges")
	f.Var(secondsFlag{&req.Pause}, "pause", "time for other regions' proxies to leave the old containers")
	f.Var(secondsFlag{&req.DrainTimeout}, "drain-timeout", "limit of the wait for the old containers' open requests")
	remote.add(c)
	return c
}

// deployHere asks only this host's node, whatever the user's context is.
func (e *env) deployHere(ctx context.Context, req hostdeploy.Request) error {
	socket := cmp.Or(os.Getenv("FIREBREAK_SOCKET"), filepath.Join(cmp.Or(e.target.SocketDir, "/run/firebreak"), "region.sock"))
	result := hostdeploy.NewResult()
	var failure error // the client would describe it as the node's
	err := client.Exactly(client.Settings{Socket: socket}, client.DefaultTimeout).Session(ctx, func(ctx context.Context, conn *client.Conn) error {
		if result, failure = hostdeploy.Run(ctx, conn.Region(), req, e.err); failure != nil {
			failure = exit.With(exit.Failed, failure)
		}
		return nil
	})
	if err != nil {
		failure = fmt.Errorf("%w\nRun this on a worker, as root or in the groups docker and firebreak", err)
	}
	return cmp.Or(failure, e.print(result, func() error {
		if failure == nil && req.Check {
			fmt.Fprintln(e.out, "Nothing stands in the way")
		}
		return nil
	}))
}

// secondsFlag is a duration that may also be a number of seconds.
type secondsFlag struct{ into *time.Duration }

func (s secondsFlag) Set(text string) error {
	if _, err := strconv.ParseUint(text, 10, 32); err == nil {
		text += "s"
	}
	d, err := time.ParseDuration(text)
	if err != nil || d < 0 {
		return errors.New("want seconds or a duration, such as 90 or 2m")
	}
	*s.into = d
	return nil
}

func (s secondsFlag) String() string { return s.into.String() }
func (secondsFlag) Type() string     { return "duration" }

// connectionsHook is what a deploy runs in the network of an old container.
func connectionsHook(e *env) *cobra.Command {
	var timeout time.Duration
	c := &cobra.Command{
		Use: "connections NAME", Short: "Wait until the servers in this network have answered their open requests", Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			ctx, cancel := context.WithTimeout(c.Context(), timeout)
			defer cancel()
			left, err := connection.Await(ctx, func(busy int) {
				e.note("     %s: waiting up to %v for its busy connections: %d", args[0], timeout, busy)
			})
			if left > 0 {
				e.note("     %s: warning: connections are still busy: %d; to wait longer, raise --drain-timeout", args[0], left)
			}
			return err
		},
	}
	c.Flags().DurationVar(&timeout, "timeout", time.Minute, "limit of the wait")
	return c
}

const deployJSON = `
region, worker | where the command has run
changed | the services that now run another release; also after a failure
verdicts | by service, for those that were on trial:
  outcome | worse, good or unknown
  new, old | the counts of the new machines, and of the app's others:
    requests, errors |
  uncounted | the edges whose requests are missing:
    edge, reason |
killed | the containers that did not exit in time after their stop signal
`
