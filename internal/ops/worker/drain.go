package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/cmdflag"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// drainAnswer is the answer of worker drain and undrain.
type drainAnswer struct {
	Worker   string         `json:"worker"`
	Draining bool           `json:"draining"`
	Machines int            `json:"machines"` // remaining machines of the worker
	Apps     map[string]int `json:"apps"`     // remaining machines by app
}

// drainEvery is the interval at which --wait counts the remaining machines.
const drainEvery = time.Second

func (e *env) drainCommand(undo bool) *cobra.Command {
	wait := time.Duration(0)
	use, short := "drain", "Send new traffic to other workers first"
	long := `List the machines of the node's worker last in every answer, so that new traffic
goes to other workers. A machine that is the last one of its app continues to serve.

Then hand each machine over: run 'firebreak machine takeover' on another worker, or
publish a new machine there and withdraw this one. --wait prints how many machines
are left until there are none. 'firebreak worker undrain' reverses the command.

Exit code 1: after --wait, machines are left.`
	if undo {
		use, short, long = "undrain", "Undo 'worker drain'", ""
	}
	c := e.withNodeFlags(&cobra.Command{
		Use: use, Short: short, Long: long, Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			e.client = e.client.WithTimeout(e.client.Timeout() + wait)
			return e.onNode(c.Context(), func(ctx context.Context, n regionpb.RegionServiceClient) error {
				if _, err := n.SetWorker(ctx, &regionpb.SetWorkerRequest{Draining: !undo, OnlyDraining: true}); err != nil {
					return err
				}
				return e.drain(ctx, n, !undo, wait)
			})
		},
	})
	if !undo {
		cmdflag.Positive(c.Flags(), &wait, "wait", 0, "print the number of remaining machines until there are none, at most for this long")
	}
	return c
}

// drain prints the number of remaining machines whenever it changes, until none
// are left or the time is over.
func (e *env) drain(ctx context.Context, n regionpb.RegionServiceClient, draining bool, wait time.Duration) error {
	until := time.Now().Add(wait)
	s, err := n.Status(ctx, &regionpb.StatusRequest{})
	if err != nil {
		return err
	}
	last := -1
	for {
		left, err := list(ctx, n, &regionpb.ListMachinesRequest{Worker: s.GetNode()})
		if err != nil {
			return err
		}
		d := drainAnswer{s.GetNode(), draining, len(left), map[string]int{}}
		for _, m := range left {
			d.Apps[m.App]++
		}
		if d.Machines != last {
			if err := e.printDrained(d); err != nil {
				return err
			}
		}
		last = d.Machines
		switch {
		case last == 0 || wait == 0:
			return nil
		case time.Now().After(until):
			return exit.With(exit.Failed, errors.New("machines are left"))
		}
		select {
		case <-time.After(drainEvery):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (e *env) printDrained(d drainAnswer) error {
	if e.format != formatTable {
		return e.json(d)
	}
	state := "gets traffic as others do"
	if d.Draining {
		state = "is draining"
	}
	var apps []string
	for _, app := range slices.SortedFunc(maps.Keys(d.Apps), func(a, b string) int { return cmp.Or(cmp.Compare(d.Apps[b], d.Apps[a]), cmp.Compare(a, b)) }) {
		apps = append(apps, fmt.Sprintf("%s %d", app, d.Apps[app]))
	}
	line := fmt.Sprintf("worker %s %s; %d machines are on it", d.Worker, state, d.Machines)
	if len(apps) > 0 {
		line += ": " + trouble.Abbreviate(apps)
	}
	_, err := fmt.Fprintln(e.out, strings.TrimSpace(line))
	return err
}
