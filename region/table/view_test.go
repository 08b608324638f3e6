package table_test

import (
	"database/sql"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	_ "github.com/mattn/go-sqlite3"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/jsoncolumn"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	"github.com/firebreak-dev/firebreak/region/table"
)

const home = fleet.Region("iad")

func openTables(t testing.TB) *sql.DB {
	t.Helper()
	db, err := sql.Open("sqlite3", ":memory:")
	if err != nil {
		t.Fatal(err)
	}
	db.SetMaxOpenConns(1)
	t.Cleanup(func() { _ = db.Close() })
	for _, tab := range table.All() {
		exec(t, db, tab.SQL())
	}
	for _, v := range table.Views() {
		exec(t, db, v)
	}
	return db
}

func exec(t testing.TB, db *sql.DB, stmt string, args ...any) {
	t.Helper()
	if _, err := db.Exec(stmt, args...); err != nil {
		t.Fatalf("%s: %v", stmt, err)
	}
}

func insertMachine(t testing.TB, db *sql.DB, m table.Machine) {
	t.Helper()
	var args []any
	for _, v := range m.Row() {
		args = append(args, v.Any())
	}
	exec(t, db, `INSERT INTO fleet_machines VALUES (?,?,?,?,?,?,?,?,?,?,?,?,?)`, args...)
}

func pick[T any](rng *rand.Rand, of ...T) T { return of[rng.IntN(len(of))] }

// The view and claim.Resolve must select the same rows.
func TestViewEqualsClaimResolve(t *testing.T) {
	const rounds, ids = 60, 60
	seed := seeded.First(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	db := openTables(t)
	hidden, shown := 0, 0
	for range rounds {
		exec(t, db, `DELETE FROM fleet_machines`)
		var want []string
		for i := range ids {
			id := fleet.MachineID(fmt.Sprintf("m%d", i))
			var claims []claim.Row
			for _, m := range randomClaims(rng, id) {
				insertMachine(t, db, m)
				claims = append(claims, m.Claim(home))
			}
			for _, v := range claim.Resolve(claims) {
				switch {
				case v.Current:
					shown++
					want = append(want, string(v.Row.Location.Worker)+" "+string(id))
				case v.Row.IsClaim():
					hidden++
				}
			}
		}
		slices.Sort(want)
		if diff := cmp.Diff(want, current(t, db)); diff != "" {
			t.Fatalf("seed %d: current (-claim +view):\n%s", seed, diff)
		}
	}
	if hidden < rounds || shown < rounds {
		t.Errorf("%d claims hidden and %d shown: too few to compare", hidden, shown)
	}
}

func randomClaims(rng *rand.Rand, id fleet.MachineID) []table.Machine {
	var rows []table.Machine
	for _, w := range []fleet.Worker{"a", "b", "c"} {
		if rng.IntN(4) == 0 {
			continue
		}
		rows = append(rows, table.Machine{
			Worker: w, ID: id, App: "web", Epoch: pick[uint64](rng, 0, 1, 1, 2, 3, claim.DestroyEpoch-1, claim.DestroyEpoch),
			State: claim.State(rng.IntN(int(claim.Ended) + 1)), Why: claim.EndReason(rng.IntN(int(claim.Yielded) + 1)), MovedTo: pick(rng, "", "ams/c"),
		})
	}
	return rows
}

// The view reads the states that only stored rows have correctly, and uses an index for the few
// rows that can hide another one.
func TestViewReadsOldRowsAndFewOfAll(t *testing.T) {
	db := openTables(t)
	insertMachine(t, db, table.Machine{Worker: "a", ID: "m", App: "web", State: claim.Started, Epoch: 1})
	insertMachine(t, db, table.Machine{Worker: "b", ID: "m", App: "web", State: claim.Started, Epoch: 2})
	exec(t, db, `UPDATE fleet_machines SET state = 'moved' WHERE worker = 'b'`)
	if diff := cmp.Diff([]string{"b m"}, current(t, db)); diff != "" {
		t.Errorf("current (-want +got):\n%s", diff)
	}
	exec(t, db, `CREATE INDEX taken ON fleet_machines ("id", "epoch") WHERE "epoch" > 1`)
	plan := planOf(t, db, `EXPLAIN QUERY PLAN SELECT * FROM fleet_current`)
	if !strings.Contains(plan, "SEARCH o USING INDEX taken (id=? AND epoch>?)") {
		t.Errorf("the view does not use the index:\n%s", plan)
	}
}

func planOf(t *testing.T, db *sql.DB, explain string) (plan string) {
	t.Helper()
	rows, err := db.Query(explain)
	if err != nil {
		t.Fatal(err)
	}
	defer rows.Close()
	for rows.Next() {
		var id, parent, unused int
		var detail string
		if err := rows.Scan(&id, &parent, &unused, &detail); err != nil {
			t.Fatal(err)
		}
		plan += detail + "\n"
	}
	return plan
}

// The limit of Check is that of SQLite, and no stored text breaks a query of the view.
func TestSQLiteReadsEveryObjectInTheView(t *testing.T) {
	nested := func(depth int, open, end string) string {
		return `{"a":` + strings.Repeat(open, depth-1) + "1" + strings.Repeat(end, depth-1) + "}"
	}
	db := openTables(t)
	for _, text := range []string{
		"", "{}", " {\t}\r\n", `{"a":1e999,"a":-0}`, `{"\u0000":"\ud800\/"}`, "{\"a\":\"\xff\x7f\u2028\"}",
		`{"a":"\"` + strings.Repeat("[", 2000) + `\\"}`, `{"a":[` + strings.Repeat("[],", 2000) + "1]}",
		nested(1000, "[", "]"), nested(1001, "[", "]"), nested(1000, `{"a":`, "}"), nested(1001, `{"a":`, "}"),
	} {
		exec(t, db, `DELETE FROM fleet_machines`)
		exec(t, db, `INSERT INTO fleet_machines (worker, id, app, state, metadata, resources) VALUES ('w', 'm', 'web', 'started', ?1, ?1)`, text)
		want := text
		if text == "" || jsoncolumn.Check("it", text) != nil {
			want = "{}"
		}
		for _, column := range []string{"metadata", "resources"} {
			var got string
			var ignored any
			err := db.QueryRow(fmt.Sprintf(`SELECT %[1]s, %[1]s ->> '$.a', json(%[1]s), (SELECT count(*) FROM json_tree(%[1]s)) FROM fleet_current`, column)).
				Scan(&got, &ignored, &ignored, &ignored)
			if err != nil || got != want {
				t.Errorf("%s: %.30q of %d bytes is shown as %.30q, %v", column, text, len(text), got, err)
			}
		}
	}
}

// A merged query compares the types with those of other regions.
func TestViewHasTheColumnsAndTypesOfTheTable(t *testing.T) {
	db := openTables(t)
	columns := func(name string) (list string) {
		if err := db.QueryRow(`SELECT group_concat(name || ' ' || type) FROM pragma_table_xinfo(?)`, name).Scan(&list); err != nil {
			t.Fatal(err)
		}
		return list
	}
	if got, want := columns(table.Current), columns(table.Machines); got != want {
		t.Errorf("the view has %s, want %s", got, want)
	}
}

func current(t *testing.T, db *sql.DB) []string {
	t.Helper()
	rows, err := db.Query(`SELECT worker, id FROM fleet_current`)
	if err != nil {
		t.Fatal(err)
	}
	defer rows.Close()
	var out []string
	for rows.Next() {
		var worker, id string
		if err := rows.Scan(&worker, &id); err != nil {
			t.Fatal(err)
		}
		out = append(out, worker+" "+id)
	}
	if err := rows.Err(); err != nil {
		t.Fatal(err)
	}
	slices.Sort(out)
	return out
}
