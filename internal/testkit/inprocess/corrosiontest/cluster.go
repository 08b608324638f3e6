package corrosiontest

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
)

// StartCluster starts n agents of one cluster. An agent gets the writes of another one only
// when the test calls [Agent.Pull], so it is behind until then.
func StartCluster(t testing.TB, cfg Config, n int) []*Agent {
	t.Helper()
	cfg.clustered = true
	agents := make([]*Agent, n)
	for i := range agents {
		agents[i] = Start(t, cfg)
	}
	return agents
}

// rowID names a row by its table, and by its key as a list of literals.
type rowID struct{ table, key string }

// clock is what cr-sqlite keeps of a row. It is immutable.
type clock struct {
	length int             // causal length: odd while the row exists
	cells  map[string]cell // by the name of a column
}

type cell struct {
	version int // counts the changes of the value
	value   record.Value
}

// merge merges by column, as cr-sqlite does: the greater causal length wins the row, then the
// greater version wins a column, and then the greater value.
func (c clock) merge(other clock) clock {
	if c.length > other.length {
		return c
	} else if c.length < other.length {
		return other
	}
	out := clock{c.length, maps.Clone(c.cells)}
	for name, theirs := range other.cells {
		ours := c.cells[name]
		if cmp.Or(theirs.version-ours.version, strings.Compare(theirs.value.String(), ours.value.String())) > 0 {
			out.cells[name] = theirs
		}
	}
	return out
}

func (a *Agent) where(id rowID) string {
	return fmt.Sprintf("%s WHERE (%s) = (%s)", schema.Quote(id.table), strings.Join(a.keys[id.table], ", "), id.key)
}

// advance updates the clock of a row that a local transaction has written.
func (a *Agent) advance(id rowID) error {
	_, stored, err := a.run("SELECT name FROM pragma_table_info(?)", record.Of(id.table))
	columns, rows, err2 := a.run("SELECT * FROM " + a.where(id))
	before := a.clocks[id]
	after := clock{before.length, map[string]cell{}}
	if before.length%2 != len(rows) {
		after.length++
	}
	for _, row := range rows {
		for _, name := range stored {
			c, v := before.cells[name[0].Data], row[slices.Index(columns, name[0].Data)]
			if c.version == 0 || !c.value.Equal(v) {
				c = cell{c.version + 1, v}
			}
			after.cells[name[0].Data] = c
		}
	}
	a.clocks[id] = after
	return cmp.Or(err, err2)
}

// Pull merges all that another agent of the cluster has, also while one of them is stopped.
func (a *Agent) Pull(from *Agent) {
	a.t.Helper()
	var theirs map[rowID]clock
	from.locked(func() { theirs = maps.Clone(from.clocks) })
	versions := from.Rows("SELECT site_id, db_version FROM crsql_db_versions")
	a.locked(func() {
		for id, other := range theirs {
			ours := a.clocks[id]
			merged := ours.merge(other)
			if a.clocks[id] = merged; !maps.Equal(merged.cells, ours.cells) {
				a.must(a.store(id, merged))
			}
		}
		for _, v := range versions {
			_, _, err := a.run(raiseVersion, v...)
			a.must(err)
		}
		a.must(a.announce(false))
	})
}

const raiseVersion = `INSERT INTO crsql_db_versions VALUES (?, ?)
	ON CONFLICT DO UPDATE SET db_version = max(db_version, excluded.db_version)`

// store makes a row equal to its clock.
func (a *Agent) store(id rowID, c clock) error {
	if _, _, err := a.run("DELETE FROM " + a.where(id)); err != nil || len(c.cells) == 0 {
		return err
	}
	var names []string
	var values []record.Value
	for name, cell := range c.cells {
		names, values = append(names, schema.Quote(name)), append(values, cell.value)
	}
	_, _, err := a.run(fmt.Sprintf("INSERT INTO %s (%s) VALUES (?%s)",
		schema.Quote(id.table), strings.Join(names, ", "), strings.Repeat(", ?", len(names)-1)), values...)
	return err
}
