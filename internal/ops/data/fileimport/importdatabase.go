package fileimport

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/corrosion"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

// SQLite imports the tables of an SQLite file that only names, or all if only is empty.
func (im *Importer) SQLite(ctx context.Context, path string, only []string) error {
	return im.database(ctx, path, only, func(all []sqlite.ForeignTable) []sqlite.ForeignTable {
		return slices.DeleteFunc(all, func(t sqlite.ForeignTable) bool { return corrosion.IsInternal(t.Name) })
	})
}

// Corrosion imports the tables of a Corrosion database that only names, or the replicated ones if
// only is empty.
func (im *Importer) Corrosion(ctx context.Context, path string, only []string) error {
	return im.database(ctx, path, only, func(all []sqlite.ForeignTable) []sqlite.ForeignTable {
		replicated, local := splitCorrosion(all)
		if len(only) > 0 {
			return append(replicated, local...)
		}
		for _, t := range local {
			im.Note("skipping table %s, which is not replicated: --table %s imports it", t.Name, t.Name)
		}
		if len(replicated) == 0 {
			im.Note("no table has a cr-sqlite clock table, so none counts as replicated: " +
				"use 'firebreak import sqlite' to import all tables of such a backup")
		}
		return replicated
	})
}

// splitCorrosion returns the tables that a Corrosion database has replicated, and
// the other tables of its users. It omits the internal tables of Corrosion and
// cr-sqlite.
func splitCorrosion(tables []sqlite.ForeignTable) (replicated, local []sqlite.ForeignTable) {
	clocks := map[string]bool{}
	for _, t := range tables {
		if name, ok := corrosion.ClockOf(t.Name); ok {
			clocks[name] = true
		}
	}
	for _, t := range tables {
		switch {
		case corrosion.IsInternal(t.Name):
		case clocks[t.Name]:
			replicated = append(replicated, t)
		default:
			local = append(local, t)
		}
	}
	return replicated, local
}

// database imports tables of an SQLite file. Before it writes anything, it
// checks that all columns exist in the node's tables.
func (im *Importer) database(ctx context.Context, path string, only []string,
	choose func([]sqlite.ForeignTable) []sqlite.ForeignTable,
) error {
	f, err := sqlite.OpenForeign(path)
	if err != nil {
		return exit.With(exit.Usage, err)
	}
	defer f.Close()
	all, err := f.Tables(ctx)
	if err != nil {
		return err
	}
	tables, err := chooseTables(choose(all), only, path)
	if err != nil {
		return exit.With(exit.Usage, err)
	}
	return im.connect(ctx, func(ctx context.Context) error {
		targets := make([]Table, len(tables))
		var errs []error
		for i := range tables {
			targets[i], err = im.target(ctx, tables[i].Name)
			if err == nil {
				err = im.matchColumns(&tables[i], targets[i])
			}
			errs = append(errs, err)
		}
		if err := errors.Join(errs...); err != nil {
			return exit.Usagef("nothing was written: %w", err)
		}
		for i := range tables {
			src, err := NewDatabase(ctx, f, tables[i])
			if err == nil {
				err = im.load(ctx, targets[i], src)
			}
			if code := exit.Code(err); err != nil && (code != exit.Failed || !errors.Is(err, errRefused)) {
				return err
			}
			errs = append(errs, err)
		}
		return errors.Join(errs...)
	})
}

// chooseTables returns the tables that --table names, or all.
func chooseTables(tables []sqlite.ForeignTable, only []string, path string) ([]sqlite.ForeignTable, error) {
	if len(only) == 0 {
		if len(tables) == 0 {
			return nil, fmt.Errorf("%s has no table to import", path)
		}
		return tables, nil
	}
	var out []sqlite.ForeignTable
	for _, name := range only {
		i := slices.IndexFunc(tables, func(t sqlite.ForeignTable) bool { return strings.EqualFold(t.Name, name) })
		if i < 0 {
			return nil, fmt.Errorf("%s has no table %s to import", path, name)
		}
		out = append(out, tables[i])
	}
	return out, nil
}

// matchColumns omits columns that the node computes, and returns an error for
// columns that the node's table does not have.
func (im *Importer) matchColumns(from *sqlite.ForeignTable, to Table) error {
	var keep []string
	var errs []error
	for _, c := range from.Columns {
		switch {
		case contains(to.Computed, c):
			im.Note("skipping column %s of table %s, which is a generated column on the node", c, from.Name)
		case !contains(to.Columns, c):
			errs = append(errs, to.Unknown(c))
		default:
			keep = append(keep, c)
		}
	}
	from.Columns = keep
	if len(to.Key) > 0 { // import in the node's key order
		from.Key = slices.DeleteFunc(slices.Clone(to.Key), func(c string) bool { return !contains(keep, c) })
	}
	return errors.Join(errs...)
}
