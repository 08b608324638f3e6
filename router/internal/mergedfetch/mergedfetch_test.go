package mergedfetch_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/apphint"
	"github.com/firebreak-dev/firebreak/internal/testkit/sqltest"
	"github.com/firebreak-dev/firebreak/router/plan"
)

func TestStatementsAnswerLikeOneDatabase(t *testing.T) {
	f := newFleet(t)
	judge := sqltest.NewJudge(t)
	for _, s := range sqltest.Everyday() {
		f.check(judge, s)
	}
	f.checkDrawn(judge, 0, quickStatements)
}

const quickStatements = 400

// checkDrawn checks the statements of the seeds from first up to end, without end.
func (f *testFleet) checkDrawn(judge *sqltest.Judge, first, end uint64) {
	for seed := first; seed < end; seed++ {
		f.check(judge, sqltest.Draw(rand.New(rand.NewPCG(seed, 0))))
	}
}

func TestRegionsSendOnlyWhatAStatementNeeds(t *testing.T) {
	f := newFleet(t)
	judge := sqltest.NewJudge(t)
	f.expect("SELECT count(*) FROM vms LEFT JOIN checks USING (id)", "[[300]]")
	const all = "ams iad nrt"
	for _, c := range []struct {
		rest  string
		args  []any
		asked string
		rows  int
	}{
		{"WHERE id = 'm007'", nil, all, 1},
		{"WHERE id = ?", []any{"m007"}, all, 1},
		{"WHERE id BETWEEN ? AND ?", []any{"m007", "m009"}, all, 3},
		{"WHERE id IN (?, 'm008', CAST(? AS TEXT))", []any{"m007", "m009"}, all, 3},
		{"WHERE id COLLATE NOCASE = 'M007'", nil, all, 1},
		{"WHERE id LIKE 'M01_'", nil, all, 10},
		{"WHERE id = 'm007' UNION ALL SELECT id FROM vms WHERE id = 'm008'", nil, all, 2},
		{"JOIN vms b USING (id)", nil, all, 300},
		{"LEFT JOIN (SELECT region, id FROM checks WHERE status = 'none') USING (region, id)", nil, all, 300},
		{"WHERE region = 'iad'", nil, "iad", 144},
		{"WHERE region = $1", []any{"iad"}, "iad", 144},
		{"WHERE region <> 'iad'", nil, "ams nrt", 156},
		{"WHERE region IN ('ams', 'nrt')", nil, "ams nrt", 156},
		{"WHERE region = 'ams' OR region = 'nrt'", nil, "ams nrt", 156},
		{"WHERE region IN (" + sqltext.ElementsBefore + "?1" + sqltext.ElementsAfter + ")", []any{`["ams"]`}, "ams", 62},
		{"ORDER BY id DESC LIMIT 10", nil, all, 30},
		{"ORDER BY mem DESC NULLS FIRST, id NULLS LAST LIMIT 10", nil, all, 30},
		{"WHERE mem > 0 AND region = 'iad' ORDER BY id LIMIT ? OFFSET ?", []any{3, 2}, "iad", 5},
		{"GROUP BY id LIMIT 0", nil, all, 0},
	} {
		s := sqltest.Statement{SQL: "SELECT id FROM vms " + c.rest}
		for _, arg := range c.args {
			s.Args = append(s.Args, record.Of(arg))
		}
		f.check(judge, s)
		if strings.Join(f.asked, " ") != c.asked || f.fetched != c.rows || strings.Contains(f.requests, "meta") {
			t.Errorf("%v: %v sent %d rows, want %s and %d\n%s", s, f.asked, f.fetched, c.asked, c.rows, f.requests)
		}
	}
}

// In each of these, SQLite shows a virtual table a constraint or a LIMIT that would lose rows.
func TestMisleadingConstraintsLoseNoRows(t *testing.T) {
	f := newFleet(t)
	judge := sqltest.NewJudge(t)
	for _, where := range []string{
		"whole = CAST('1e1' AS INTEGER)", "word = CAST(1.50 AS TEXT)", "word = CAST(1 AS INTEGER)", "untyped = CAST('1' AS REAL)",
		"word GLOB 'a*'", "folded LIKE 'a%'", "word LIKE 'a_' ESCAPE '!'", "folded <> 'a'", "folded COLLATE BINARY <> 'a'",
		"word COLLATE NOCASE <> 'a'", "padded IS NOT ''", "(whole, ratio) > (1, 1)", "whole NOT IN (1, 2)", "whole IS TRUE",
		"whole IN (1, 2) < 1", "whole IN (1, 2) AND amount < whole", "whole BETWEEN 1 AND amount", "whole = 1 OR whole > 1",
		"whole NOT BETWEEN 1 AND 2", "word IS NOT NULL", "region > 'b'", "length(word) = 2", "(word, whole) IN (VALUES ('a', 1), ('A', 1))",
		"id > 3 AND id + 0 BETWEEN 9 AND 30", "whole IS NULL", "'a' LIKE word", "folded IN ('a', 'ab')",
	} {
		for _, rest := range []string{"", " ORDER BY id, region LIMIT 2", " ORDER BY folded DESC, region, id LIMIT 3, 1", " ORDER BY id, region LIMIT 1 OFFSET 1 + 9"} {
			f.check(judge, sqltest.Statement{SQL: "SELECT id, region FROM mixed WHERE " + where + rest})
		}
	}
	for _, sql := range []string{
		"SELECT v.id, c.status FROM vms v LEFT JOIN checks c ON c.id = v.id AND v.region = 'iad' AND v.mem = 512",
		"SELECT id, count(*) OVER () FROM vms ORDER BY id LIMIT 2",
		"SELECT DISTINCT app FROM vms ORDER BY app LIMIT 4",
		"SELECT id FROM mixed ORDER BY whole NULLS LAST, id LIMIT 2",
		"SELECT id FROM mixed ORDER BY whole DESC NULLS FIRST, ratio, id LIMIT 2",
		"SELECT id FROM mixed ORDER BY 'a' NULLS LAST, whole, id LIMIT 2",
		"SELECT id FROM vms ORDER BY id LIMIT -1 OFFSET 290",
	} {
		f.check(judge, sqltest.Statement{SQL: sql})
	}
	f.check(judge, sqltest.Statement{SQL: "SELECT id FROM vms ORDER BY ?, id DESC LIMIT 2", Args: []record.Value{record.Int(1)}})
}

// coalesce hides the equality, so that the second join compares all pairs.
func TestLookupsFindNumbersInEverySpelling(t *testing.T) {
	f := newFleet(t)
	f.exec("ams iad nrt", `CREATE TABLE t (text TEXT, number NUMERIC, real REAL, other);
		INSERT INTO t SELECT column1, column1, column1, column1 FROM (VALUES (100), ('1e2'), (' +100.0'), ('1E2 '), ('0e7'), (-0.0),
		(9e999), ('12e999'), ('Inf'), (0.1 + 0.2), ('.3'), (0.9999999999999999), (1), (1e15), (9007199254740993), (1e-7), ('a' || char(0)))`)
	columns := strings.Fields("text number real other")
	for _, left := range columns {
		for _, right := range columns {
			for _, plus := range []string{"", "+"} {
				const join = "SELECT count(*) FROM t a CROSS JOIN t b ON "
				on := plus + "a." + left + " = b." + right
				f.expect("SELECT ("+join+on+") - ("+join+"coalesce("+on+", 0))", "[[0]]")
			}
		}
	}
}

func TestOnlyTheRegionsOfAnAppAreAsked(t *testing.T) {
	f := newFleet(t)
	f.runs = map[fleet.App]fleet.Region{"web": "iad"}
	f.exec("ams iad nrt", `CREATE TABLE fleet_machines (app TEXT, state TEXT);
		CREATE VIEW fleet_current AS SELECT * FROM fleet_machines WHERE (state <> 'ended')`)
	f.exec("iad", "INSERT INTO fleet_machines VALUES ('web', 'started')")
	f.exec("ams", "INSERT INTO fleet_machines VALUES ('web', 'ended')")
	f.expect("SELECT count(*) FROM fleet_current WHERE app = 'web'", "[[1]]; ams pruned; nrt pruned")
	f.expect("SELECT count(*) FROM fleet_current WHERE app = 'none'", "[[0]]; ams pruned; iad pruned; nrt pruned")
	f.expect("SELECT count(*) FROM fleet_machines WHERE app = 'web' AND state = 'started'", "[[1]]; ams pruned; nrt pruned")
	f.expect("SELECT count(*) FROM fleet_machines WHERE app = 'web'", "[[2]]")
	if !strings.Contains(f.requests, apphint.Comment([]fleet.App{"web"})) {
		t.Errorf("no hint in %s", f.requests)
	}
	f.expect("SELECT count(*) FROM fleet_machines a, fleet_machines b WHERE a.app = 'web'", "[[4]]")
	if strings.Contains(f.requests, "/*") {
		t.Errorf("a hint hides rows of the second scan: %s", f.requests)
	}
	f.expect("SELECT count(*) > 0 FROM vms WHERE app = 'app03'", "[[1]]")

	// A machine has moved to nrt, and the directory does not know yet.
	f.endedAt = time.Unix(101, 0)
	f.exec("nrt", "INSERT INTO fleet_machines VALUES ('web', 'started')")
	f.expect("SELECT count(*) FROM fleet_current WHERE app = 'web'", "[[2]]")
}

// These regions show what they store.
func TestNoStoredObjectBreaksAQueryOfJSON(t *testing.T) {
	f := newFleet(t)
	f.exec("ams iad nrt", `CREATE TABLE fleet_machines (id TEXT, metadata TEXT, resources TEXT);
		CREATE VIEW fleet_current AS SELECT * FROM fleet_machines;
		CREATE TABLE fleet_workers (capacity TEXT); INSERT INTO fleet_workers VALUES ('');
		CREATE TABLE own (metadata TEXT); INSERT INTO own VALUES ('text')`)
	f.exec("iad", `INSERT INTO fleet_machines VALUES ('a', '{"team":1}', '{"cpus":2}'), ('b', '', '')`)
	f.exec("ams", `INSERT INTO fleet_machines VALUES ('c', '{"a":`+strings.Repeat("[", 1000)+strings.Repeat("]", 1000)+`}', '')`)
	for _, table := range []string{"fleet_machines", "fleet_current"} {
		f.expect("SELECT count(*), sum(metadata ->> '$.team'), sum(resources ->> '$.cpus') FROM "+table, "[[3 1 2]]")
		f.expect("SELECT count(*) FROM "+table+" WHERE metadata = '{}'", "[[2]]")
		f.expect("SELECT metadata ->> '$.team' FROM (SELECT metadata FROM "+table+" ORDER BY metadata LIMIT 1)", "[[1]]")
	}
	f.expect("SELECT count(*), count(capacity ->> '$.cpus') FROM fleet_workers", "[[3 0]]")
	f.expect("SELECT count(*) FROM own WHERE metadata = 'text'", "[[3]]")
}

func TestEachStepOfAMigrationShowsAtOnce(t *testing.T) {
	f := newFleet(t)
	f.expect("SELECT * FROM t", "no such table: t")
	f.exec("iad", "CREATE TABLE T (a INTEGER); INSERT INTO t VALUES (1)")
	f.expect("SELECT * FROM t", "[[1]]; table t does not exist in ams, nrt, and counts as empty there")
	f.exec("ams nrt", "CREATE TABLE t (a INTEGER); INSERT INTO t VALUES (2)")
	f.expect("SELECT * FROM t", "[[2] [1] [2]]")
	f.exec("nrt", "ALTER TABLE t ADD b TEXT DEFAULT '80'")
	const missing = "; column t.b does not exist in ams, iad, and counts as NULL there"
	f.expect(`SELECT "b" FROM t`, `[[NULL] [NULL] ["80"]]`+missing)
	f.expect("SELECT count(*) FROM t WHERE b IS NULL", "[[2]]"+missing)
	f.expect("SELECT sum(a) FROM t", "[[5]]")
	f.exec("ams iad", "ALTER TABLE t ADD b INTEGER DEFAULT 80")
	f.expect("SELECT count(*) FROM t WHERE b < 100", "[[3]]; column t.b has another type or collation in nrt: use CAST or COLLATE to treat its values alike")
	f.exec("ams iad nrt", "ALTER TABLE t DROP b")
	f.expect("SELECT * FROM t", "[[2] [1] [2]]")
	f.exec("ams iad nrt", "ALTER TABLE t ADD region TEXT DEFAULT 'own'")
	f.expect("SELECT max(region), min(fleet_region) FROM t", `[["own" "ams"]]`)
	f.exec("ams iad nrt", "DROP TABLE t")
	f.expect("SELECT * FROM t", "no such table: t")
}

func TestAMissingRegionIsNamedAndNeverLooksEmpty(t *testing.T) {
	f := newFleet(t)
	f.down = "iad"
	f.expect("SELECT count(*) FROM vms", "[[156]]; iad unreachable")
	f.expect("SELECT count(*) FROM vms WHERE region = 'iad'", "[]; iad unreachable")
	f.expect("SELECT * FROM other", "no such table: other (no answer from iad)")
	f.expect("SELECT count(*) FROM vms WHERE region = 'aid'", `[[0]]; "aid" is not among the regions of this query`)
}

func TestAHungRegionDelaysOnlyStatementsThatNeedIt(t *testing.T) {
	f := newFleet(t)
	f.hung = "ams"
	f.expect("SELECT count(*) FROM vms WHERE region = 'iad'", "[[144]]")
	f.expect("SELECT 1", "[[1]]")
	f.expect("SELECT FROM vms", `near "FROM": syntax error`)
	f.policy = plan.Policy{Kind: plan.Quorum, Quorum: 2}
	f.expect("SELECT count(*) FROM vms", "[[238]]; ams timeout")
}

func TestWhatHasNoMergedMeaningIsRefused(t *testing.T) {
	f := newFleet(t)
	for sql, want := range map[string]string{
		"SELECT count(*) FROM sqlite_schema":     "not merged",
		"SELECT * FROM pragma_table_info('vms')": "not merged",
		"SELECT rowid FROM vms":                  "primary key",
		"DELETE FROM vms":                        "only reads",
		"SELECT ? FROM vms":                      "1 parameters",
	} {
		if _, _, err := f.run(sqltest.Statement{SQL: sql}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", sql, err, want)
		}
	}
}

func TestADoubtfulStatementIsRefused(t *testing.T) {
	f := newFleet(t)
	for sql, want := range map[string]string{
		"SELECT id FROM vms WHERE created > datetime('now')": "write unixepoch(datetime('now'))",
		`SELECT "regoin" FROM vms`:                           "a word in double quotes is a name",
		`SELECT id FROM vms WHERE "stat" = 'a'`:              `for the column, write "state"`,
	} {
		if _, _, err := f.run(sqltest.Statement{SQL: sql}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", sql, err)
		}
	}
}

func TestRegionsAcceptAComparisonThatIsSpelledOut(t *testing.T) {
	newFleet(t).expect("SELECT count(*) FROM vms WHERE created > CAST('a' AS TEXT)", "[[0]]")
}
