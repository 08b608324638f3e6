package proof

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/router"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// The size of Cold's fleet.
const (
	coldApps     = 500
	coldMachines = 10 // of each app
)

// addressPrefix begins the first 65,535 addresses of fakeworker.Net, so each machine of Cold has it.
const addressPrefix = "127.64."

// Cold shows that an edge and a router start from their own files while all else is down.
func Cold(ctx context.Context, cfg Config) (Table, error) {
	table := Table{{"started after kill -9 of all nodes", "machines at the edge", "after", "apps marked complete"}}
	err := withMachines(ctx, cfg, twoWorkers, func(s *stage) error {
		apps, r := appNames(coldApps), s.Plan().Of(devfleet.Router)[0]
		if err := errors.Join(s.warmUp(ctx, apps), s.Kill(ctx, s.Plan().Nodes...)); err != nil {
			return err
		}
		for _, c := range []struct {
			name  string
			first func() error
			dir   string
			want  int
		}{
			{"an edge with its last-good file", func() error { return nil }, s.dir, coldApps * coldMachines},
			{"a router with its files, and a new edge", func() error { return s.Start(ctx, r) }, "", coldApps * coldMachines},
			{"a router and an edge, both without files", func() error {
				return errors.Join(s.Kill(ctx, r), s.Wipe(r), s.Start(ctx, r))
			}, "", 0},
		} {
			cfg.Say(c.name)
			begun := time.Now()
			if err := c.first(); err != nil {
				return err
			}
			edge, stop, err := s.edge(ctx, c.dir, apps...)
			if err != nil {
				return err
			}
			limit, after := patience, "never"
			if c.want == 0 {
				limit = 3 * briefly
			}
			if awaitAll(ctx, edge, limit, apps) == nil {
				after = fmt.Sprintf("%.2f s", time.Since(begun).Seconds())
			}
			machines, complete := census(edge, apps)
			stop()
			table = append(table, []string{c.name, devfleet.OutOf(machines, coldApps*coldMachines), after, strconv.Itoa(complete)})
			if machines != c.want || complete > 0 {
				return fmt.Errorf("%s: got %d machines and %d apps marked complete, want %d and none", c.name, machines, complete, c.want)
			}
		}
		return nil
	})
	return table, err
}

// warmUp publishes the machines, and waits until an edge and the router have saved them.
func (s *stage) warmUp(ctx context.Context, apps []string) error {
	nodes := s.Plan().Of(devfleet.Region)
	for i := range coldMachines {
		if err := s.publish(ctx, nodes[i%len(nodes)], i, apps...); err != nil {
			return err
		}
	}
	edge, stop, err := s.edge(ctx, s.dir, apps...)
	if err != nil {
		return err
	}
	defer stop()
	if err := awaitAll(ctx, edge, patience, apps); err != nil {
		return err
	}
	ofRouter := filepath.Join(s.DB(s.Plan().Of(devfleet.Router)[0]), router.LastMachines)
	for _, file := range []string{filepath.Join(s.dir, catalog.LastGood), ofRouter} {
		err := await(ctx, patience, func(context.Context) error {
			data, err := os.ReadFile(file)
			if saved := bytes.Count(data, []byte(addressPrefix)); err == nil && saved < coldApps*coldMachines {
				err = fmt.Errorf("%s has only %d machines", file, saved)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// census returns the machines that an edge has, and how many apps it calls complete.
func census(edge *catalog.Client, apps []string) (machines, complete int) {
	for _, app := range apps {
		view, _ := edge.Lookup(app)
		machines += len(view.Endpoints)
		if view.Complete {
			complete++
		}
	}
	return machines, complete
}

func awaitAll(ctx context.Context, edge *catalog.Client, limit time.Duration, apps []string) error {
	return await(ctx, limit, func(context.Context) error {
		if machines, _ := census(edge, apps); machines < coldApps*coldMachines {
			return fmt.Errorf("the edge has only %d machines", machines)
		}
		return nil
	})
}
