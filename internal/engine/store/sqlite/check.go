package sqlite

import (
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/layout"
)

// refusal is why a table cannot show a record. The zero refusal means that it can.
type refusal struct {
	reason store.Reason
	detail string // for people
}

// check decodes r, and sets its refusal if the table cannot show it. A refusal that
// is set already stays. An error is the disk's.
func (r *rowWrite) check(w *work) error {
	known := r.refusal
	problem, err := r.keyProblem(w)
	if err != nil {
		return err
	}
	if problem.reason != "" {
		r.key = nil
	} else if known.reason == "" {
		problem, err = r.rowProblem(w)
	}
	if r.refusal = known; known.reason == "" {
		r.refusal = problem
	}
	return err
}

// keyProblem says why the table of r can have no row with its key.
func (r *rowWrite) keyProblem(w *work) (refusal, error) {
	t := r.table
	switch {
	case t == nil && r.Stub != nil:
		return discarded(r.Stub), nil
	case t == nil:
		w.db.Schema.UnknownTableSeen(r.Table)
		return refusal{store.ReasonSchema, "table is unknown"}, nil
	case t.Kind != r.Kind || len(r.key) != len(t.Key):
		return refusal{store.ReasonConstraint, "the record's kind or primary key does not match the table"}, nil
	}
	for i := range t.Key {
		if same, err := storesAsIs(w.c, t.Keys[i], r.key[i]); err != nil || !same {
			return refusal{store.ReasonConstraint, "the record's kind or primary key does not match the table"}, err
		}
	}
	if err := t.FitsKey(r.key); err != nil {
		return refusal{store.ReasonConstraint, err.Error()}, nil
	}
	return refusal{}, nil
}

func discarded(s *record.Stub) refusal {
	return refusal{store.Reason(s.Reason), "its values were discarded"}
}

// rowProblem decodes the row of r, or says why the table cannot show it.
func (r *rowWrite) rowProblem(w *work) (refusal, error) {
	t := r.table
	refuse := func(format string, args ...any) (refusal, error) {
		return refusal{store.ReasonConstraint, fmt.Sprintf(format, args...)}, nil
	}
	switch {
	case r.Stub != nil:
		return discarded(r.Stub), nil
	case !r.Timestamp().Valid():
		return refusal{store.ReasonClock, fmt.Sprintf("its timestamp is in the year %d, which is implausible", r.Timestamp().Wall().Year())}, nil
	case r.Deleted:
		return refusal{}, nil
	}
	row, more, canonical, err := t.Decode(r.Record, r.key)
	if err != nil {
		return refuse("%v", err)
	}
	if c := t.Missing(row); c != "" {
		return refuse("NOT NULL constraint failed: %s.%s", t.Name, c)
	}
	for i := range t.Stored {
		c := &t.Stored[i] // large, and this is done for every row
		if layout.SurelyKept(c.Affinity, row[c.At]) {
			continue
		}
		if same, err := storesAsIs(w.c, c.Affinity, row[c.At]); err != nil || !same {
			return refusal{store.ReasonConstraint, "value does not fit column " + c.Name}, err
		}
	}
	if !canonical {
		return refuse("its rank or values are not in their canonical encoding")
	}
	if t.Engine {
		if err := w.db.Schema.CheckDefinition(row); err != nil {
			return refuse("%v", err)
		}
	}
	if w.db.cfg.Trip != nil {
		w.db.cfg.Trip(t.Name, row)
	}
	r.row, r.more = row, more
	return refusal{}, nil
}

// storesAsIs reports whether a column of this affinity stores v unchanged.
func storesAsIs(c *dbfile.Conn, a schema.Affinity, v record.Value) (bool, error) {
	got, err := converted(c, a, v)
	return err == nil && got.Equal(v), err
}

// converted returns what a column of this affinity stores for v. If only SQLite can
// tell, a temporary table is asked.
func converted(c *dbfile.Conn, a schema.Affinity, v record.Value) (record.Value, error) {
	if layout.SurelyKept(a, v) {
		return v, nil
	}
	column := map[schema.Affinity]string{schema.AffinityText: "t", schema.AffinityNumeric: "n", schema.AffinityReal: "r"}[a]
	if err := c.Exec("INSERT OR REPLACE INTO temp._fb_probe (one, "+column+") VALUES (1, ?)", v.Any()); err != nil {
		return v, err
	}
	got, err := c.Row("SELECT " + column + " FROM temp._fb_probe")
	if err != nil {
		return v, err
	}
	return got[0], nil
}
