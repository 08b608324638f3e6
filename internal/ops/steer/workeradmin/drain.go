package workeradmin

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/machineadmin"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Remaining is the answer of worker drain and undrain.
type Remaining struct {
	Worker   string         `json:"worker"`
	Draining bool           `json:"draining"`
	Machines int            `json:"machines"` // remaining machines of the worker
	Apps     map[string]int `json:"apps"`     // remaining machines by app
	Unsaved  bool           `json:"unsaved,omitempty"`

	Stranded []string `json:"stranded_apps,omitempty"` // while it drains: see Stranded
}

// drainEvery is the interval at which Drain counts the remaining machines.
const drainEvery = time.Second

// DrainConfig configures Drain.
type DrainConfig struct {
	Undo   bool                  // end the draining instead
	Wait   time.Duration         // how long to wait until no machine is left; zero counts them once
	Report func(Remaining) error // called whenever the number of machines changes; required
}

// Drain marks the worker of the client's region node as draining, and counts its machines.
func Drain(ctx context.Context, c *client.Client, cfg DrainConfig) error {
	return DrainAt(ctx, c, client.Endpoint{}, cfg)
}

// DrainAt is Drain for the named node at an address. Without an address, it asks the client's node.
func DrainAt(ctx context.Context, c *client.Client, node client.Endpoint, cfg DrainConfig) (err error) {
	if node.Address == "" {
		if node, err = c.Node(client.Region); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout()+cfg.Wait)
	defer cancel()
	stored := false
	err = c.Ask(ctx, client.Region, node, func(ctx context.Context, conn *client.Conn) error {
		if node.Name != "" && (conn.At.Name != node.Name || conn.At.Region != node.Region) {
			return fmt.Errorf("another process, %v, answers at the address of worker %s", conn.At, node.Name)
		}
		reply, err := conn.Region().SetWorker(ctx, &regionpb.SetWorkerRequest{Draining: !cfg.Undo, OnlyDraining: true})
		if err != nil {
			return err
		}
		stored = true
		return countUntilEmpty(ctx, conn.Region(), cfg, reply.GetWritten().GetUnsaved())
	})
	if stored {
		return err
	}
	return machineadmin.ExplainSilent(err, node, !cfg.Undo)
}

func countUntilEmpty(ctx context.Context, n regionpb.RegionServiceClient, cfg DrainConfig, unsaved bool) error {
	until := time.Now().Add(cfg.Wait)
	s, err := n.Status(ctx, &regionpb.StatusRequest{})
	if err != nil {
		return err
	}
	last := -1
	for {
		left, err := machineadmin.DependingOn(ctx, n, s.GetNode())
		if err != nil {
			return err
		}
		now := Remaining{Worker: s.GetNode(), Draining: !cfg.Undo, Machines: len(left), Apps: map[string]int{}, Unsaved: unsaved}
		for _, m := range left {
			now.Apps[m.App]++
		}
		if now.Machines != last {
			if err := report(ctx, n, cfg, now, left); err != nil {
				return err
			}
		}
		last = now.Machines
		switch {
		case last == 0 || cfg.Wait == 0:
			return nil
		case time.Now().After(until):
			return exit.With(exit.Failed, errors.New("the worker is draining, but still has machines: move or stop them, or raise --wait"))
		}
		if err := backoff.Wait(ctx, drainEvery); err != nil {
			return err
		}
	}
}

func report(ctx context.Context, n regionpb.RegionServiceClient, cfg DrainConfig, r Remaining, left []machineadmin.Machine) (err error) {
	if r.Draining {
		if r.Stranded, err = Stranded(ctx, n, left, r.Worker); err != nil {
			return fmt.Errorf("worker %s is draining, but cannot tell which apps depend on it: %w", r.Worker, err)
		}
	}
	return cfg.Report(r)
}
