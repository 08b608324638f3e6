package proof

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// growthWait is how long Growth waits for a report that should not come: twice the time between
// two confirmations.
const growthWait = 4 * time.Second

// Growth shows that the global tier grows with apps and regions, and that neither the number of
// machines nor their changes add to it.
func Growth(ctx context.Context, cfg Config) (Table, error) {
	table := Table{{"step, in each of 2 regions", "machines", "machine writes", "global rows", "global writes"}}
	err := withStage(ctx, cfg, twoWorkers, func(s *stage) error {
		var before map[fleet.Region]devfleet.View
		for _, step := range []struct {
			name                    string
			apps, machines, version int
			moreRows                int  // at global
			writes                  bool // at global
		}{
			{"500 apps with 2 machines each", 500, 2, 0, 1000, true},
			{"20 machines each", 500, 20, 0, 0, true},
			{"every machine changes its address", 500, 20, 1, 0, false},
			{"1,000 apps", 1000, 20, 1, 1000, true},
		} {
			cfg.Say(step.name)
			written, shards, err := s.grow(ctx, step.apps, step.machines, step.version)
			if err != nil {
				return fmt.Errorf("%s: %w", step.name, err)
			}
			wrote := map[bool]string{true: "yes", false: "none"}[!reflect.DeepEqual(shards, before)]
			table = append(table, []string{
				step.name, strconv.Itoa(2 * step.apps * step.machines), strconv.Itoa(written),
				strconv.Itoa(rowsOf(shards)), wrote,
			})
			if before != nil && (rowsOf(shards)-rowsOf(before) != step.moreRows || reflect.DeepEqual(shards, before) == step.writes) {
				return fmt.Errorf("%s: want %d more rows at global, and writes there: %v", step.name, step.moreRows, step.writes)
			}
			before = shards
		}
		return nil
	})
	return table, err
}

// grow publishes machines in every region. It returns how many of them were new or changed, and
// the shards of the global node once that has their counts.
func (s *stage) grow(ctx context.Context, apps, machines, version int) (written int, shards map[fleet.Region]devfleet.View, err error) {
	for _, n := range s.Plan().Of(devfleet.Region) {
		for i := range machines {
			changed, err := s.place(ctx, n, i, version, appNames(apps))
			if err != nil {
				return 0, nil, err
			}
			written += changed
		}
	}
	if err := backoff.Wait(ctx, growthWait); err != nil {
		return 0, nil, err
	}
	global := s.Plan().Of(devfleet.Global)[0]
	err = await(ctx, patience, func(ctx context.Context) error {
		d, err := s.Directory(ctx, global)
		maps.DeleteFunc(d.Classes, func(_ devfleet.Listing, c appreport.Class) bool { return c != appreport.ClassOf(machines) })
		if err == nil && len(d.Classes) != 2*apps {
			err = fmt.Errorf("global has the counts of %d of %d apps", len(d.Classes), 2*apps)
		}
		return err
	})
	if err != nil {
		return 0, nil, err
	}
	d, err := s.Directory(ctx, global) // again, because it reads the shards before the counts
	return written, d.Shards, err
}

// place publishes the machine with this number of each app, at an address that depends on version.
// It returns how many rows the node has changed. It uses no daemon, because the machines of a
// daemon keep their addresses.
func (s *stage) place(ctx context.Context, n devfleet.Node, number, version int, apps []string) (changed int, err error) {
	address := fmt.Sprintf("fd77:%x::%x:%x", 1+version, 1+slices.Index(s.Plan().Nodes, n), 1+number)
	req := &regionv1.PublishRequest{}
	for _, app := range apps {
		req.Machines = append(req.Machines, &regionv1.Machine{
			Id: fmt.Sprintf("%s-%s-%d", app, n.Name, number), App: app,
			State: regionv1.MachineState_MACHINE_STATE_STARTED, Addresses: []string{address},
		})
	}
	answer, err := s.Daemon(n).Publish(ctx, req)
	if err != nil {
		return 0, fmt.Errorf("publish at %v: %w", n, err)
	}
	return int(answer.GetWritten().GetChanged()), nil
}

func rowsOf(shards map[fleet.Region]devfleet.View) (rows int) {
	for _, shard := range shards {
		rows += int(shard.Rows)
	}
	return rows
}
