package sqlite_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/ddl"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
)

const shop = `
	CREATE TABLE items (id TEXT NOT NULL PRIMARY KEY, c TEXT, d TEXT);
	-- firebreak: owned by node
	CREATE TABLE mine (node TEXT NOT NULL, id TEXT NOT NULL, v INTEGER NOT NULL, PRIMARY KEY (node, id));
	CREATE INDEX items_d ON items (d);`

const dropShop = "DROP TABLE IF EXISTS items; DROP TABLE IF EXISTS mine"

func TestSchemaLoadedAtOneNodeIsInEffectAtAll(t *testing.T) {
	r := newRegion(t, "w1", "w2", "w3")
	r.load("w1", shop)
	r.exec("w1", "INSERT INTO items VALUES ('k', 'x', 'y')")
	r.exec("w1", "INSERT INTO mine VALUES ('w1', 'a', 7)")
	r.heal()
	r.all("SELECT * FROM items", "[[\"k\" \"x\" \"y\"]]")
	r.all("SELECT * FROM mine", "[[\"w1\" \"a\" 7]]")
	r.all("EXPLAIN QUERY PLAN SELECT id FROM items WHERE d = 'y'", fmt.Sprint(query(t, r.nodes["w1"], "EXPLAIN QUERY PLAN SELECT id FROM items WHERE d = 'y'")))
	r.equal()
	for _, n := range r.names[1:] {
		same(t, "tables of "+string(n), r.nodes["w1"].Tables(), r.nodes[n].Tables())
		if got := withheld(t, r.nodes[n]); len(got) != 0 {
			t.Errorf("%s withholds %v", n, got)
		}
	}
}

func TestEqualFilesWriteNothingTwice(t *testing.T) {
	r := newRegion(t, "w1", "w2")
	r.load("w1", shop)
	r.heal()
	before := fmt.Sprint(r.nodes["w2"].Received())
	r.load("w2", shop)
	r.load("w2", shop)
	if after := fmt.Sprint(r.nodes["w2"].Received()); after != before {
		t.Errorf("a load of the same files made\n%s of\n%s", after, before)
	}
}

func TestEqualFilesLoadedApartAreOneSchema(t *testing.T) {
	r := newRegion(t, "w1", "w2")
	r.load("w1", shop)
	r.load("w2", shop)
	r.exec("w1", "INSERT INTO items (id, c) VALUES ('a', 'of w1')")
	r.exec("w2", "INSERT INTO items (id, c) VALUES ('b', 'of w2')")
	r.heal()
	r.all("SELECT id, c FROM items ORDER BY id", `[["a" "of w1"] ["b" "of w2"]]`)
	r.equal()
}

// No change of the schema makes or hashes a record. An index that is in no file any more
// is dropped at every node.
func TestChangeOfSchemaReplicatesNoRecord(t *testing.T) {
	if testing.Short() {
		t.Skip("hashes all rows after each of six changes")
	}
	r := newRegion(t, "w1", "w2")
	r.load("w1", shop)
	for i := range 300 {
		r.exec("w1", "INSERT INTO items VALUES (?, ?, ?)", fmt.Sprint(i), strings.Repeat("c", i%7), "d")
	}
	r.heal()
	user := func() (sum record.Fingerprint) {
		h := record.NewHasher("test", "region/iad")
		for at, recs := range records(t, r.nodes["w2"]) {
			for _, rec := range recs {
				if rec.Kind != record.Ranked { // definitions are
					sum = sum.Add(h.Hash(rec, at))
				}
			}
		}
		return sum
	}
	before := user()
	for i, files := range []string{
		strings.Replace(shop, ", d TEXT", ", d TEXT, e TEXT, f INTEGER NOT NULL DEFAULT 5", 1),
		strings.Replace(shop, ", d TEXT", ", d TEXT, e TEXT, f INTEGER NOT NULL DEFAULT 5, g TEXT AS (d || f)", 1),
		strings.Replace(shop, "CREATE INDEX items_d ON items (d)", "", 1),
		"CREATE TABLE items (id TEXT NOT NULL PRIMARY KEY, d TEXT); DROP TABLE IF EXISTS mine",
		"CREATE TABLE items (id TEXT NOT NULL PRIMARY KEY, d TEXT); CREATE INDEX items_d2 ON items (d, id) WHERE d IS NOT NULL",
		dropShop,
	} {
		r.load("w1", files)
		r.heal()
		r.equal()
		same(t, fmt.Sprintf("fingerprints after change %d", i+1), before, user())
	}
	r.all("SELECT name FROM sqlite_schema WHERE name LIKE 'items%'", "[]")
}

// A column that comes back as it was has its values again, late ones too. One of
// another type begins empty.
func TestColumnThatComesBackHasItsValuesAgain(t *testing.T) {
	const with, without = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, c TEXT, d TEXT)", "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, d TEXT)"
	for typ, want := range map[string]string{"TEXT": `[["a" "first"] ["b" "late"] ["c" NULL]]`, "INTEGER": `[["a" NULL] ["b" NULL] ["c" NULL]]`} {
		t.Run(typ, func(t *testing.T) {
			r := newRegion(t, "w1", "w2", "w3")
			r.load("w1", with)
			r.exec("w1", "INSERT INTO t VALUES ('a', 'first', 'd'), ('b', 'first', 'd')")
			r.heal()
			r.exec("w3", "UPDATE t SET c = 'late' WHERE id = 'b'")
			r.load("w1", without)
			r.exec("w1", "INSERT INTO t VALUES ('c', 'new')")
			r.exec("w1", "UPDATE t SET d = 'written since' WHERE id = 'a'")
			r.load("w1", "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, c "+typ+", d TEXT)")
			r.heal()
			r.equal()
			r.all("SELECT id, c FROM t ORDER BY id", want)
			r.load("w1", without)
			r.load("w1", with)
			r.heal()
			r.equal()
			r.all("SELECT id, c FROM t ORDER BY id", `[["a" "first"] ["b" "late"] ["c" NULL]]`)
		})
	}
}

// A node with an older schema keeps cells and tables that it does not know, sends them
// on, and shows them when the schema comes.
func TestSkewedNodesKeepWorking(t *testing.T) {
	r := newRegion(t, "new", "old", "far")
	r.load("new", shop)
	r.heal()
	wide := strings.Replace(shop, ", d TEXT", ", d TEXT, e TEXT, n INTEGER NOT NULL DEFAULT 3", 1) + "; CREATE TABLE extra (id INTEGER NOT NULL PRIMARY KEY, v TEXT)"
	r.load("new", wide)
	r.exec("new", "INSERT INTO items (id, c, e, n) VALUES ('k', 'c', 'e', 9)")
	r.exec("new", "INSERT INTO extra VALUES (1, 'x')")
	r.pullRows("old", "new")
	if got := withheld(t, r.nodes["old"]); len(got) != 1 || got[0].Reason != store.ReasonSchema {
		t.Errorf("withheld at the old node: %v", got)
	}
	same(t, "row at the old node", `[["k" "c" NULL]]`, fmt.Sprint(query(t, r.nodes["old"], "SELECT * FROM items")))
	r.exec("old", "UPDATE items SET d = 'of the old'")
	pull(t, r.nodes["far"], r.nodes["old"]) // forwards what it does not know itself
	r.settle()
	r.heal()
	r.equal()
	r.all("SELECT id, c, d, e, n FROM items", `[["k" "c" "of the old" "e" 9]]`)
	r.all("SELECT * FROM extra", `[[1 "x"]]`)
}

// The cells of a column go into their rows when it comes, and beside them when
// it goes, in slices: none is left out where two meet.
func TestColumnsOfManyRowsComeAndGoWhole(t *testing.T) {
	if testing.Short() {
		t.Skip("fills a table with 1,300 rows")
	}
	r := newRegion(t, "w1", "w2")
	const without = "CREATE TABLE t (a TEXT NOT NULL, id INTEGER NOT NULL, d TEXT, PRIMARY KEY (a, id))"
	r.load("w1", without)
	r.heal()
	r.load("w1", strings.Replace(without, "d TEXT", "d TEXT, w TEXT, x BLOB DEFAULT 0.0, y TEXT NOT NULL DEFAULT 'Y' COLLATE NOCASE, z BLOB DEFAULT 1", 1))
	for from := range 2 {
		r.exec("w1", `WITH RECURSIVE n(i) AS (SELECT 1 + ?1 * 650 UNION ALL SELECT i + 1 FROM n WHERE i % 650 <> 0)
			INSERT INTO t SELECT i % 3, i, 'd', iif(i % 13, NULL, 'w'), iif(i % 5, 0.0, iif(i % 2, 0, -1 * 0.0)), iif(i % 7, 'Y', 'y'), iif(i % 11, 1, 1.0) FROM n`, from)
	}
	r.pullRows("w2", "w1")
	same(t, "columns at w2", "[[3]]", fmt.Sprint(query(t, r.nodes["w2"], "SELECT count(*) FROM pragma_table_info('t')")))
	r.heal()
	r.all("SELECT count(*), sum(y = 'y' COLLATE BINARY), sum(typeof(z) = 'real') FROM t", "[[1300 185 118]]")
	r.equal()
	r.load("w1", without)
	r.heal()
	r.equal()
	for _, n := range r.names {
		sound(t, r.nodes[n])
	}
}

func TestRowWithoutCellOfNotNullColumnShowsZero(t *testing.T) {
	r := newRegion(t, "w1", "w2")
	const with = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, s TEXT NOT NULL, i INTEGER NOT NULL, r REAL NOT NULL, b BLOB NOT NULL, d TEXT)"
	r.load("w1", with)
	r.heal()
	r.load("w1", "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, d TEXT)")
	r.exec("w1", "INSERT INTO t VALUES ('k', 'd')")
	r.pullRows("w2", "w1")
	same(t, "row", `[["k" "" 0 0 "" "d"]]`, strings.NewReplacer("x''", `""`, "0.0", "0").Replace(fmt.Sprint(query(t, r.nodes["w2"], "SELECT * FROM t"))))
	sound(t, r.nodes["w2"])
	r.exec("w2", "UPDATE t SET d = 'other'")
	sound(t, r.nodes["w2"])
	r.heal()
	r.equal()
	r.all("SELECT * FROM t", `[["k" "other"]]`)
}

// A load acts on the difference between the files and what this node loaded last. So the
// files of a node that was down do not bring a dropped table back.
func TestOldFileOfAnotherNodeBringsNothingBack(t *testing.T) {
	r := newRegion(t, "w1", "w2")
	r.load("w1", shop)
	r.heal()
	r.load("w2", shop)
	r.load("w1", "CREATE TABLE items (id TEXT NOT NULL PRIMARY KEY, d TEXT); DROP TABLE IF EXISTS mine")
	r.heal()
	r.load("w2", shop)
	r.heal()
	r.all("SELECT name FROM pragma_table_info('items')", `[["id"] ["d"]]`)
	r.all("SELECT count(*) FROM sqlite_schema WHERE name = 'mine'", "[[0]]")
	// Left out and put in again, it comes back.
	r.load("w2", "CREATE TABLE items (id TEXT NOT NULL PRIMARY KEY, d TEXT); DROP TABLE IF EXISTS mine")
	r.load("w2", shop)
	r.heal()
	r.all("SELECT count(*) FROM sqlite_schema WHERE name = 'mine'", "[[1]]")
	r.equal()
}

// Files that have not changed do not bring back what others dropped, and say so.
func TestPlanTellsOfAColumnThatAnotherNodeDropped(t *testing.T) {
	r := newRegion(t, "w1", "w2")
	const later = "; CREATE TABLE more (id TEXT NOT NULL PRIMARY KEY)"
	r.load("w1", shop)
	r.heal()
	r.load("w2", shop)
	r.load("w1", strings.Replace(shop, "c TEXT, ", "", 1))
	r.heal()
	load := ddl.Load{Tables: parse(t, shop+later)}
	p, err := r.nodes["w2"].PlanSchema(t.Context(), load)
	if err != nil || len(p.Steps) != 1 || len(p.Notes) != 1 || !strings.Contains(p.Notes[0].String(), "table items: column c is in the schema files, but another node has dropped it; to apply the files anyway") {
		t.Errorf("%+v, %v", p, err)
	}
	load.Whole = true // as the note says
	if p, err = r.nodes["w2"].LoadSchema(t.Context(), load); err != nil || len(p.Steps) != 2 || len(p.Notes) != 0 {
		t.Errorf("%+v, %v", p, err)
	}
	r.heal()
	r.all("SELECT name FROM pragma_table_info('items')", `[["id"] ["d"] ["c"]]`)
}

// Two nodes that do not see each other give a table different columns. One
// definition stands, whole; the other node says what its files have beside that, and
// can bring it in, with its values.
func TestOneDefinitionOfTwoStandsWhole(t *testing.T) {
	r := newRegion(t, "w1", "w2")
	r.load("w1", "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY)")
	r.heal()
	r.load("w2", "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY)")
	files := map[record.Node]string{"w1": "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, c TEXT)", "w2": "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, n INTEGER)"}
	for n, sql := range files {
		r.load(n, sql)
	}
	r.exec("w1", "INSERT INTO t VALUES ('a', 'text')")
	r.exec("w2", "INSERT INTO t VALUES ('b', 7)")
	r.heal()
	r.equal()
	told := 0
	for n, sql := range files {
		s, err := r.nodes[n].SchemaStatus(t.Context())
		if err != nil || len(s.Tables) != 1 || len(s.Tables[0].Columns) != 1 {
			t.Fatalf("%s: %+v, %v", n, s, err)
		}
		if len(s.Idle) == 0 {
			continue
		}
		told++
		if x := s.Idle[0]; len(s.Idle) != 1 || x.Table != "t" || !strings.Contains(x.Why, "is in the schema files, but the region does not have it; to apply the files anyway, run 'firebreak schema apply DIR") {
			t.Errorf("%s says %+v", n, s.Idle)
		}
		if _, err := r.nodes[n].LoadSchema(t.Context(), ddl.Load{Tables: parse(t, sql), Whole: true}); err != nil {
			t.Error(err)
		}
	}
	if told != 1 {
		t.Errorf("%d nodes say that their files differ, want one", told)
	}
	r.heal()
	r.equal()
	r.all("SELECT id, c, n FROM t ORDER BY id", `[["a" "text" NULL] ["b" NULL 7]]`)
}

// A node on a new disk takes what its region has. Its files add tables that the region
// never had, and change nothing else.
func TestFirstFilesOfANodeChangeNoTableOfItsRegion(t *testing.T) {
	r := newRegion(t, "w1", "w2")
	const old, more = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, c TEXT)", "; CREATE TABLE more (id TEXT NOT NULL PRIMARY KEY)"
	r.load("w1", old+"; CREATE TABLE gone (id TEXT NOT NULL PRIMARY KEY)")
	r.load("w1", old+"; DROP TABLE IF EXISTS gone")
	r.heal()
	r.load("w2", "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, c TEXT, d TEXT); CREATE TABLE gone (id TEXT NOT NULL PRIMARY KEY)"+more)
	r.heal()
	r.all("SELECT name FROM pragma_table_info('t')", `[["id"] ["c"]]`)
	r.all("SELECT name FROM sqlite_schema WHERE name IN ('more', 'gone')", `[["more"]]`)
	s, err := r.nodes["w2"].SchemaStatus(t.Context())
	if err != nil || len(s.Idle) != 2 {
		t.Fatalf("%+v, %v", s.Idle, err)
	}
	for _, x := range s.Idle {
		if !strings.Contains(x.Why, "is in the schema files, but another node has dropped it") && !strings.Contains(x.Why, "column d is in the schema files, but the region does not have it") {
			t.Errorf("%+v", x)
		}
	}
	if err := r.tryLoad("w2", "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, c INTEGER)"); err == nil {
		t.Error("files that the region refuses are taken")
	}
}

func TestTablesMadeApartWithOtherChecks(t *testing.T) {
	r := newRegion(t, "w1", "w2")
	r.load("w1", "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, n INTEGER CHECK (n < 10))")
	r.load("w2", "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, n INTEGER NOT NULL DEFAULT 1, m TEXT)")
	r.exec("w1", "INSERT INTO t VALUES ('a', 3)")
	r.exec("w2", "INSERT INTO t VALUES ('b', 300, 'm')")
	r.heal()
	r.equal()
	same(t, "rows", fmt.Sprint(query(t, r.nodes["w1"], "SELECT id FROM t ORDER BY id")), fmt.Sprint(query(t, r.nodes["w2"], "SELECT id FROM t ORDER BY id")))
	same(t, "withheld", len(withheld(t, r.nodes["w1"])), len(withheld(t, r.nodes["w2"])))
}

// A table that comes back has its rows again, those too that its nodes got while it
// was away.
func TestTableThatComesBackHasItsRowsAgain(t *testing.T) {
	r := newRegion(t, "w1", "w2")
	r.load("w1", shop)
	r.exec("w1", "INSERT INTO items VALUES ('k', 'x', 'y')")
	r.load("w1", dropShop)
	r.heal()
	r.equal()
	if got := withheld(t, r.nodes["w2"]); len(got) != 0 {
		t.Errorf("withheld: %v", got)
	}
	s, err := r.nodes["w2"].SchemaStatus(t.Context())
	if err != nil || len(s.Hidden) != 1 || len(s.Tables) != 0 {
		t.Fatalf("status %+v, %v", s, err)
	}
	if got := fmt.Sprint(query(t, r.nodes["w1"], "SELECT * FROM "+schema.Quote(s.Hidden[0]))); got != `[["k" "x" "y"]]` {
		t.Errorf("the hidden rows are %s", got)
	}
	r.stop("w1")
	r.start("w1")
	r.load("w1", shop)
	r.heal()
	r.equal()
	r.all("SELECT * FROM items", `[["k" "x" "y"]]`)
}

func TestSchemaSurvivesRestart(t *testing.T) {
	r := newRegion(t, "w1", "w2")
	r.load("w1", shop)
	r.exec("w1", "INSERT INTO items VALUES ('k', 'x', 'y')")
	r.load("w1", strings.Replace(shop, "c TEXT, ", "", 1))
	r.heal()
	before := sums(t, r.nodes["w1"]).Rows
	r.stop("w1")
	r.start("w1")
	r.settle()
	same(t, "sums", before, sums(t, r.nodes["w1"]).Rows)
	if got := fmt.Sprint(query(t, r.nodes["w1"], "SELECT * FROM items")); got != `[["k" "y"]]` {
		t.Errorf("after the restart: %s", got)
	}
	same(t, "tables", r.nodes["w2"].Tables(), r.nodes["w1"].Tables())
	r.exec("w1", "UPDATE items SET d = 'z'")
	r.heal()
	r.equal()
	r.all("SELECT * FROM items", `[["k" "z"]]`)
}

// Files with one bad table are refused whole, and the reason is in status.
func TestRefusedLoadChangesNothing(t *testing.T) {
	r := newRegion(t, "w1")
	r.load("w1", shop)
	before := fmt.Sprint(r.nodes["w1"].Received())
	err := r.tryLoad("w1", strings.Replace(shop, ", d TEXT", ", d TEXT, e TEXT NOT NULL", 1)+"; CREATE TABLE fine (id TEXT NOT NULL PRIMARY KEY)")
	if ref, ok := errors.AsType[*schema.Refusal](err); !ok || ref.Rule != schema.RuleNewNotNull {
		t.Errorf("refused with %v", err)
	}
	if after := fmt.Sprint(r.nodes["w1"].Received()); after != before {
		t.Errorf("before %s after %s", before, after)
	}
	r.all("SELECT count(*) FROM sqlite_schema WHERE name = 'fine'", "[[0]]")
}

// Nodes whose files change at one moment define the same: who comes second has
// less left to do, and is not refused for it.
func TestLoadsAtOneMomentAllSucceed(t *testing.T) {
	r := newRegion(t, "w1")
	r.load("w1", shop)
	for i := range 5 {
		files := parse(t, strings.Replace(shop, ", d TEXT", fmt.Sprintf(", d TEXT, e%d TEXT, g%d TEXT AS (d)", i, i), 1)+fmt.Sprintf("CREATE INDEX x%d ON items (c);", i))
		errs := make(chan error)
		for range 8 {
			go func() {
				_, err := r.nodes["w1"].LoadSchema(t.Context(), ddl.Load{Tables: files, Who: "me"})
				errs <- err
			}()
		}
		for range 8 {
			if err := <-errs; err != nil {
				t.Errorf("load %d: %v", i, err)
			}
		}
	}
}

// A plan warns of what it makes, once: not of what was there before.
func TestPlanWarnsOfTypesThatAreNone(t *testing.T) {
	r := newRegion(t, "w1")
	for _, c := range []struct{ files, want string }{
		{"CREATE TABLE docs (id TEXT NOT NULL PRIMARY KEY, j JSON)", "column j: JSON is not an SQLite type"},
		{"CREATE TABLE docs (id TEXT NOT NULL PRIMARY KEY, j JSON, Ref UUID)", "column ref: UUID is not an SQLite type"},
		{"CREATE TABLE docs (id TEXT NOT NULL PRIMARY KEY, j JSON, Ref UUID, n INTEGER)", ""},
	} {
		files := parse(t, c.files)
		p, err := r.nodes["w1"].PlanSchema(t.Context(), ddl.Load{Tables: files})
		if err != nil {
			t.Fatal(err)
		}
		if all := fmt.Sprint(p.Notes); strings.Count(all, "is not an SQLite type") != min(1, len(c.want)) || !strings.Contains(all, c.want) {
			t.Errorf("%s: notes %q, want %q", c.files, all, c.want)
		}
		r.load("w1", c.files)
	}
}

func TestPlanIsBoundToTheSchemaItWasMadeOn(t *testing.T) {
	r := newRegion(t, "w1", "w2")
	r.load("w1", shop)
	r.heal()
	files, err := sqlfile.ParseSQL(shop + "; CREATE TABLE more (id TEXT NOT NULL PRIMARY KEY)")
	if err != nil {
		t.Fatal(err)
	}
	l := ddl.Load{Tables: files}
	p, err := r.nodes["w1"].PlanSchema(t.Context(), l)
	if err != nil {
		t.Fatal(err)
	}
	r.load("w2", "CREATE TABLE more (id TEXT NOT NULL PRIMARY KEY, v TEXT)")
	r.heal()
	l.Hash = p.Hash
	if _, err := r.nodes["w1"].LoadSchema(t.Context(), l); !errors.Is(err, ddl.ErrSchemaMoved) {
		t.Errorf("load by an old plan: %v", err)
	}
	if p, err = r.nodes["w1"].PlanSchema(t.Context(), l); err != nil {
		t.Fatal(err)
	}
	l.Hash = p.Hash
	if _, err := r.nodes["w1"].LoadSchema(t.Context(), l); err != nil {
		t.Error(err)
	}
}

func TestStepsOfLargeTablesWaitForTheirTurn(t *testing.T) {
	if testing.Short() {
		t.Skip("fills a table with 25,000 rows")
	}
	r := newRegion(t, "w1", "w2")
	r.load("w1", shop)
	for i := range 25 {
		r.exec("w1", "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1000) INSERT INTO items SELECT ? || '/' || i, 'c', 'd' FROM n", i)
	}
	r.heal()
	r.load("w1", strings.Replace(shop, "c TEXT, ", "", 1)) // does not wait for itself
	r.all("SELECT count(*) FROM items", "[[25000]]")
	same(t, "columns at w1", `[["id"] ["d"]]`, fmt.Sprint(query(t, r.nodes["w1"], "SELECT name FROM pragma_table_info('items')")))
	pull(t, r.nodes["w2"], r.nodes["w1"])
	s := waitStatus(t, r.nodes["w2"], func(s ddl.Status) bool { return len(s.Pending) == 1 && !s.Pending[0].Due.IsZero() })
	if p := s.Pending[0]; p.Act != "drop column" || p.Rows != 25000 || p.Pause <= 0 || time.Until(p.Due) > longStagger {
		t.Errorf("pending %+v", p)
	}
	r.exec("w2", "UPDATE items SET c = 'new' WHERE id = '1/1'") // meanwhile
	pull(t, r.nodes["w1"], r.nodes["w2"])
	r.equal()
}

// A drop that is taken back while a node waits for its turn comes to its end there
// first. What was written meanwhile, and after a restart, stays.
func TestDropThatIsTakenBackMeanwhileLosesNoWrite(t *testing.T) {
	if testing.Short() {
		t.Skip("fills a table with 21,000 rows")
	}
	r := newRegion(t, "w1", "w2")
	const with, without = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, c TEXT, d TEXT)", "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, d TEXT)"
	r.load("w1", with)
	for i := range 21 {
		r.exec("w1", "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1000) INSERT INTO t SELECT ? || '/' || i, 'old', 'd' FROM n", i)
	}
	r.heal()
	r.load("w1", without)
	pull(t, r.nodes["w2"], r.nodes["w1"])
	waitStatus(t, r.nodes["w2"], func(s ddl.Status) bool { return len(s.Pending) == 1 && !s.Pending[0].Due.IsZero() })
	r.exec("w2", "UPDATE t SET c = 'new' WHERE id = '1/1'")
	r.load("w1", with)
	pull(t, r.nodes["w2"], r.nodes["w1"])
	r.stop("w2")
	r.start("w2")
	r.exec("w2", "UPDATE t SET c = NULL WHERE id = '1/2'")
	if got := fmt.Sprint(query(t, r.nodes["w2"], "SELECT c FROM t WHERE id IN ('1/1', '1/2', '1/3') ORDER BY id")); got != `[["new"] [NULL] ["old"]]` {
		t.Errorf("the column has %s", got)
	}
	r.load("w2", with)
	r.heal()
	r.equal()
	r.all("SELECT c, count(*) FROM t GROUP BY c ORDER BY c", `[[NULL 1] ["new" 1] ["old" 20998]]`)
}

func waitStatus(t *testing.T, db *sqlite.DB, ok func(ddl.Status) bool) ddl.Status {
	t.Helper()
	deadline := time.Now().Add(time.Minute)
	for {
		s, err := db.SchemaStatus(t.Context())
		if err == nil && ok(s) {
			return s
		}
		if time.Now().After(deadline) {
			t.Fatalf("status %+v, %v", s, err)
		}
		if err := db.WaitSchema(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}

// A connection that has read before the schema changed describes what is there
// now: no query begins by columns that are gone.
func TestDescriptionIsOfTheSchemaOfNow(t *testing.T) {
	r := newRegion(t, "w1")
	r.load("w1", shop)
	db := r.nodes["w1"]
	items := sqlite.Query{SQL: "SELECT * FROM items"}
	for range 64 { // on every connection
		query(t, db, items.SQL)
	}
	r.load("w1", strings.Replace(shop, ", d TEXT", ", d TEXT, e TEXT", 1))
	for range 64 {
		d, err := db.Describe(t.Context(), items)
		if err != nil || !slices.Equal(d.Columns, []string{"id", "c", "d", "e"}) {
			t.Fatalf("columns %v, %v", d.Columns, err)
		}
	}
	for range 64 {
		query(t, db, items.SQL)
	}
	r.load("w1", dropShop)
	for range 64 {
		if d, err := db.Describe(t.Context(), items); err == nil || !strings.Contains(err.Error(), "no such table: items") {
			t.Fatalf("a table that is gone has columns %v, %v", d.Columns, err)
		}
	}
}

// Values of dropped columns stay beside their rows, also when those are written, and
// go with them.
func TestValuesOfDroppedColumnsStayWithTheirRows(t *testing.T) {
	r := newRegion(t, "w1", "w2")
	const table = "-- firebreak: owned by node\nCREATE TABLE t (node TEXT NOT NULL, id TEXT NOT NULL, v TEXT%s, PRIMARY KEY (node, id))"
	r.load("w1", fmt.Sprintf(table, ", a TEXT, b TEXT"))
	r.exec("w1", "INSERT INTO t (node, id, v, a, b) VALUES ('w1', 'x', '1', 'old', 'older')")
	for _, columns := range []string{", b TEXT", ""} {
		r.heal()
		r.load("w1", fmt.Sprintf(table, columns))
	}
	r.exec("w1", "UPDATE t SET v = '2'")
	r.heal()
	r.equal()
	r.all("SELECT count(*) FROM _fb_rows_t", "[[1]]")
	r.load("w1", fmt.Sprintf(table, ", b TEXT, a TEXT"))
	r.heal()
	r.equal()
	r.all("SELECT v, a, b FROM t", `[["2" "old" "older"]]`)
	r.exec("w1", "DELETE FROM t")
	r.heal()
	r.all("SELECT count(*) FROM _fb_rows_t", "[[0]]")
	r.equal()
}
