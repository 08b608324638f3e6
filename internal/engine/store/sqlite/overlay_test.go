package sqlite_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
)

func TestQueriesReadAnOverlayInPlaceOfItsTable(t *testing.T) {
	db := openAt(t, filepath.Join(t.TempDir(), "node.db"), sqlite.Config{
		Overlays: sqlite.Overlays{"machines": "SELECT worker, id, upper(app) AS app FROM main.machines"},
	})
	put(t, db, machine("w1", "m", "web"))
	tx, err := db.Transaction(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer tx.Rollback()
	for _, c := range []struct{ sql, want string }{
		{`SELECT app FROM machines`, "WEB"},
		{"-- a comment\nselect app FROM \"Machines\";", "WEB"},
		{`VALUES ((SELECT app FROM machines))`, "WEB"},
		{`/* a */ WITH m AS (SELECT * FROM machines) SELECT app FROM m`, "WEB"},
		{`WITH /* b */ RECURSIVE n(i) AS (SELECT 1 UNION SELECT 2 FROM n) SELECT app FROM machines, n`, "WEBWEB"},
		{`SELECT app FROM main.machines`, "web"},
		{`SELECT main.machines.app FROM machines`, "web"},
		{`WITH machines AS (SELECT 'own' AS app) SELECT app FROM machines`, "own"},
		{`SELECT nothing_such FROM machines`, "no such column: nothing_such"},
	} {
		var got string
		collect := func(_ []string, r store.Row) error {
			if r != nil {
				got += r[0].Data
			}
			return nil
		}
		check := func(how string, err error) {
			if err == nil && got != c.want || err != nil && !strings.HasSuffix(err.Error(), c.want) {
				t.Errorf("%s, %s: got %q, %v; want %q", c.sql, how, got, err, c.want)
			}
			got = ""
		}
		for _, how := range []string{"at first", "prepared"} {
			_, err := db.Query(t.Context(), sqlite.Query{SQL: c.sql}, collect)
			check(how, err)
		}
		check("in a transaction", tx.Query(t.Context(), sqlite.Statement{SQL: c.sql}, collect))
	}
}
