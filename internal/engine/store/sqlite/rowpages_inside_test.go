package sqlite

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
)

// Otherwise each page would read all rows before it again.
func TestAPageOfRowsBeginsWithASearchForItsKey(t *testing.T) {
	db := openInside(t, Config{Durability: OS})
	for _, c := range []struct {
		table string
		owner record.Node
		after []record.Value
	}{{"machines", "w1", smallRow("w1", 1)[:2]}, {"machines", "", smallRow("w1", 1)[:2]}, {"notes", "", []record.Value{record.Of("n")}}} {
		sql, args := pageOf(db.tables().ByName[c.table], c.owner, c.after)
		var plan []string
		err := db.file.Inside.With(t.Context(), func(conn *dbfile.Conn) error {
			return conn.Rows(t.Context(), "EXPLAIN QUERY PLAN "+sql, dbfile.ToDriver(args), func(r []record.Value) error {
				plan = append(plan, r[3].Data)
				return nil
			})
		})
		if err != nil || !strings.Contains(plan[0], ">") || strings.Contains(strings.Join(plan, ""), "TEMP B-TREE") {
			t.Errorf("%+v: %q, %v", c, plan, err)
		}
	}
}
