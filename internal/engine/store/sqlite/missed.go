package sqlite

import (
	"context"
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
)

// Missed describes changes of rows that a database has received, and its copy has not.
type Missed struct {
	Count  uint64      // a lower bound
	First  time.Time   // of the oldest, by its writer's clock; zero if there is none
	Writer record.Node // of the oldest
}

func (m *Missed) add(count uint64, writer string, wall int64) {
	if at := time.UnixMilli(wall); count > 0 && (m.Count == 0 || at.Before(m.First)) {
		m.First = at
		m.Writer = record.Node(writer)
	}
	m.Count += count
}

// sqlCopyHas lists each incarnation of the database, with the last of its changesets that the copy has.
// The saved positions and vector lag behind the log: see state.replay.
const sqlCopyHas = `WITH has AS MATERIALIZED (
	SELECT w.id, w.node, max(coalesce(c.shared, 0), coalesce(n.v, 0), coalesce(l.v, 0)) AS v,
		EXISTS (SELECT 1 FROM copy._fb_writers later WHERE later.node = w.node AND later.boot > w.boot) AS ended
	FROM main._fb_writers w
	LEFT JOIN copy._fb_writers c USING (node, boot, bits)
	LEFT JOIN copy._fb_nodes n ON n.w = c.id
	LEFT JOIN (SELECT w, max(v) AS v FROM copy._fb_log WHERE kind < 3 GROUP BY w) l ON l.w = c.id) `

// Missed finds the changes of a table that were made before a time, and that the copy lacks. It cannot
// find a change that has left the log, if its row has changed again or is owned.
func (x *Comparison) Missed(ctx context.Context, t schema.Table, before time.Time) (Missed, error) {
	args := dbfile.ToDriver([]record.Value{record.Of(before.UnixMilli())})
	var logged, stored Missed
	// Once a node has restarted, the copy no longer records how many of its owned changesets it has.
	const ofLog = `SELECT has.node, l.wall, l.kind, l.data FROM main._fb_log l CROSS JOIN has ON has.id = l.w
		WHERE l.v > has.v AND l.wall < ? AND (l.kind = 2 OR l.kind = 1 AND NOT has.ended)`
	err := x.c.Rows(ctx, sqlCopyHas+ofLog, args, func(r []record.Value) error {
		records, err := recordsOf(logKind(r[2].Int), []byte(r[3].Data))
		for _, rec := range records {
			if rec.Table == t.ID {
				logged.add(1, r[0].Data, r[1].Int)
			}
		}
		return err
	})
	if err == nil && t.Kind != record.Owned {
		const ofRows = `SELECT count(*), has.node, min(r._fb_wall) FROM main.%s r CROSS JOIN has ON has.id = r._fb_w
			WHERE r._fb_v > has.v AND r._fb_wall < ? GROUP BY has.node`
		err = x.c.Rows(ctx, sqlCopyHas+fmt.Sprintf(ofRows, schema.Quote("_fb_rows_"+t.Name)), args, func(r []record.Value) error {
			stored.add(uint64(r[0].Int), r[1].Data, r[2].Int)
			return nil
		})
	}
	if err != nil {
		return Missed{}, fmt.Errorf("find the changes of table %s that the copy lacks: %w", t.Name, err)
	}
	count := max(logged.Count, stored.Count) // most changes are in both
	logged.add(stored.Count, string(stored.Writer), stored.First.UnixMilli())
	logged.Count = count
	return logged, nil
}
