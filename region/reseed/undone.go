package reseed

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/table"
)

// maxUndone limits each list of what a reseed undoes.
const maxUndone = 1000

// handwork is what a database has from people, and no daemon would write again.
type handwork struct {
	drained  map[string]bool   // every worker and running machine, by its description
	machines map[string]string // where each machine without a daemon gets traffic, by its description
}

// findUndone returns the drains and hand-published machines in which a database and a checkpoint differ.
func findUndone(ctx context.Context, database, checkpoint string) (*regionv1.Undone, error) {
	now, err := readHandwork(ctx, database)
	if err != nil {
		return nil, err
	}
	then, err := readHandwork(ctx, checkpoint)
	if err != nil {
		return nil, err
	}
	out := &regionv1.Undone{}
	for name, drained := range now.drained {
		if drained && !then.drained[name] {
			out.Drains = append(out.Drains, name)
		} else if !drained && then.drained[name] {
			out.Undrains = append(out.Undrains, name)
		}
	}
	for name, target := range now.machines {
		if then.machines[name] != target {
			out.Published = append(out.Published, name)
		}
	}
	for name := range then.machines {
		if _, runs := now.machines[name]; !runs {
			out.Withdrawn = append(out.Withdrawn, name)
		}
	}
	for _, list := range []*[]string{&out.Drains, &out.Undrains, &out.Published, &out.Withdrawn} {
		slices.Sort(*list)
		kept := min(len(*list), maxUndone)
		out.Omitted += uint32(len(*list) - kept)
		*list = (*list)[:kept]
	}
	return out, nil
}

func readHandwork(ctx context.Context, path string) (_ handwork, err error) {
	file, err := sqlite.OpenForeign(path)
	if err != nil {
		return handwork{}, err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	h := handwork{drained: map[string]bool{}, machines: map[string]string{}}
	hasDaemon := map[fleet.Worker]bool{}
	err = file.Rows(ctx, columnsOf(table.Workers), func(row []record.Value) error {
		w, err := table.WorkerOf(row)
		h.drained[describe("worker %s", w.Worker)] = w.Draining()
		hasDaemon[w.Worker] = w.RestoreState().HasDaemon
		return err
	})
	if err != nil {
		return handwork{}, err
	}
	err = file.Rows(ctx, columnsOf(table.Machines), func(row []record.Value) error {
		m, err := table.MachineOf(row)
		if err != nil || m.State == claim.Ended {
			return err
		}
		traits := trait.Of(m.Metadata)
		h.drained[describe("machine %s on %s", m.ID, m.Worker)] = traits.Drained
		traits.Drained = false // it would change the weight
		ofDaemon := traits.Boot != "" || hasDaemon[m.Worker]
		if traits.Source == "" && (traits.Fixed || !ofDaemon) {
			h.machines[describe("%s (app %s) on %s", m.ID, m.App, m.Worker)] =
				fmt.Sprint(m.State, m.Addresses, m.Services, traits.EffectiveWeight(), traits.Routes, traits.Tags)
		}
		return nil
	})
	return h, err
}

// describe formats names from rows, which may be invalid text.
func describe(format string, names ...any) string {
	return strings.ToValidUTF8(fmt.Sprintf(format, names...), "?")
}

// columnsOf lists the columns of a built-in table in the order of its rows.
func columnsOf(name string) sqlite.ForeignTable {
	all := table.All()
	t := all[slices.IndexFunc(all, func(t schema.Table) bool { return t.Name == name })]
	out := sqlite.ForeignTable{Name: name}
	for _, c := range slices.Concat(t.Key, t.Columns) {
		out.Columns = append(out.Columns, c.Name)
	}
	return out
}
