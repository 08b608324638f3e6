package sqlfile_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
)

func parse(t testing.TB, sql string) []schema.Table {
	t.Helper()
	out, err := sqlfile.ParseSQL(sql)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func same(tb testing.TB, what string, want, got any) {
	tb.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		tb.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

func TestParseReadsWhatTheTableIs(t *testing.T) {
	got := parse(t, `
-- firebreak: owned by worker
CREATE TABLE IF NOT EXISTS "Machines" ( -- what runs
	id TEXT NOT NULL, worker TEXT NOT NULL,
	app TEXT NOT NULL DEFAULT 'it''s' CHECK (length(app) < 64), n INTEGER DEFAULT -7,
	blob BLOB DEFAULT x'00ff', at TEXT DEFAULT CURRENT_TIMESTAMP, e INTEGER DEFAULT (abs(-1)),
	PRIMARY KEY (worker, id),
	CONSTRAINT sane CHECK (n > 0 /* yes */ OR  (n < 0))
) WITHOUT ROWID;
/* firebreak: ranked by epoch, at evicts */ create table e (node text not null primary key, boot integer not null, epoch int not null, at int not null);
CREATE TABLE plain (id INTEGER NOT NULL PRIMARY KEY, CHECKED TEXT);
CREATE TABLE mine (a TEXT PRIMARY KEY UNIQUE, b COLLATE NOCASE); -- firebreak: local
CREATE UNIQUE INDEX mine_b ON mine (b)`)
	text := func(name string, notNull bool) schema.Column {
		return schema.Column{Name: name, Type: "TEXT", NotNull: notNull}
	}
	app, n, blob, at, e := text("app", true), schema.Column{Name: "n", Type: "INTEGER"}, schema.Column{Name: "blob", Type: "BLOB"}, text("at", false), schema.Column{Name: "e", Type: "INTEGER"}
	app.Default, n.Default, blob.Default = record.Of("it's"), record.Of(-7), record.Of([]byte{0, 0xff})
	at.Expr, e.Expr = "CURRENT_TIMESTAMP", "abs(-1)"
	num := func(name, typ string) schema.Column { return schema.Column{Name: name, Type: typ, NotNull: true} }
	checked := text("checked", false)
	checked.Spelled = "CHECKED"
	want := []schema.Table{
		schema.Table{
			Name: "machines", Spelled: "Machines", Kind: record.Owned, Key: []schema.Column{text("worker", true), text("id", true)},
			Columns: []schema.Column{app, n, blob, at, e}, Order: []string{"id", "worker", "app", "n", "blob", "at", "e"}, WithoutRowID: true,
			Checks: []schema.Check{{Expr: "length(app) < 64"}, {Name: "sane", Expr: "n > 0 OR (n < 0)"}},
		}.WithIDs(),
		schema.Table{
			Name: "e", Kind: record.Ranked, Key: []schema.Column{text("node", true)}, RankBy: []string{"epoch", "at"}, Evicts: true,
			Columns: []schema.Column{num("boot", "INTEGER"), num("epoch", "INT"), num("at", "INT")},
		}.WithIDs(),
		schema.Table{Name: "plain", Kind: record.Shared, Key: []schema.Column{num("id", "INTEGER")}, Columns: []schema.Column{checked}}.WithIDs(),
		{
			Name: "mine", Key: []schema.Column{text("a", false)}, Columns: []schema.Column{{Name: "b"}},
			Local: []string{"CREATE TABLE mine (a TEXT PRIMARY KEY UNIQUE, b COLLATE NOCASE)", "CREATE UNIQUE INDEX mine_b ON mine (b)"},
		},
	}
	same(t, "tables", want, got)
}

// Schema files as people write them, with the resulting table. They contain
// byte order marks, Windows line ends, columns in any order, and names that are
// keywords or have quotes or non-ASCII letters. UNIQUE on the key is redundant,
// and is accepted.
func TestParseReadsEveryForm(t *testing.T) {
	for _, c := range []struct{ in, want string }{
		{"CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY)", `CREATE TABLE "t" ("id" TEXT NOT NULL, PRIMARY KEY ("id")) WITHOUT ROWID`},
		{
			"\ufeffcreate table main.[t](`id` int primary key not null, \"a b\" varchar(264) default \"\", c char(4) not null default XXXX,\r\n d decimal(10, 2) default 1.50);\r\n",
			`CREATE TABLE "t" ("id" INT NOT NULL, "a b" VARCHAR(264) DEFAULT '', "c" CHAR(4) NOT NULL DEFAULT 'XXXX', "d" DECIMAL(10, 2) DEFAULT 1.5, PRIMARY KEY ("id")) WITHOUT ROWID`,
		},
		{
			"CREATE TABLE t (v TEXT AS (json_extract(doc, '$.a')), id TEXT NOT NULL, doc TEXT NOT NULL DEFAULT '{}' CHECK (json_valid(doc)), n INT GENERATED ALWAYS AS (length(doc)) STORED, PRIMARY KEY (id))",
			`CREATE TABLE "t" ("v" TEXT AS (json_extract(doc, '$.a')), "id" TEXT NOT NULL, "doc" TEXT NOT NULL DEFAULT '{}', "n" INT AS (length(doc)) STORED, PRIMARY KEY ("id"), CHECK (json_valid(doc))) WITHOUT ROWID`,
		},
		{"CREATE TABLE t (id TEXT PRIMARY KEY, v ANY) STRICT", `CREATE TABLE "t" ("id" TEXT NOT NULL, "v" ANY, PRIMARY KEY ("id")) WITHOUT ROWID, STRICT`},
		{
			"CREATE TABLE t (id TEXT PRIMARY KEY COLLATE BINARY, Name TEXT COLLATE NoCase) WITHOUT ROWID, STRICT",
			`CREATE TABLE "t" ("id" TEXT NOT NULL, "Name" TEXT COLLATE "NOCASE", PRIMARY KEY ("id")) WITHOUT ROWID, STRICT`,
		},
		{
			"CREATE TABLE t (id NOT NULL, b, CONSTRAINT pk PRIMARY KEY (id DESC) CONSTRAINT one CHECK (b IN (1, 2)) CHECK (b <> ')'))",
			`CREATE TABLE "t" ("id" NOT NULL, "b", PRIMARY KEY ("id"), CONSTRAINT "one" CHECK (b IN (1, 2)), CHECK (b <> ')')) WITHOUT ROWID`,
		},
		{ // columns with the names of functions
			"CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, date INT, time INT, CHECK (date IS NULL OR id IN ('utc', 'now')))",
			`CREATE TABLE "t" ("id" TEXT NOT NULL, "date" INT, "time" INT, PRIMARY KEY ("id"), CHECK (date IS NULL OR id IN ('utc', 'now'))) WITHOUT ROWID`,
		},
		{ // comments in all positions
			"/**/CREATE/**/TABLE t--\n(id/**/TEXT/**/NOT/**/NULL--\nPRIMARY/**/KEY, b VARCHAR /* short */ (10)/**/DEFAULT/**/'x'/**/CHECK/**/(b/**/<>/**/''))",
			`CREATE TABLE "t" ("id" TEXT NOT NULL, "b" VARCHAR (10) DEFAULT 'x', PRIMARY KEY ("id"), CHECK (b <> '')) WITHOUT ROWID`,
		},
		{ // constraints that the key already implies
			"CREATE TABLE t (ID TEXT NOT NULL UNIQUE PRIMARY KEY, b TEXT, UNIQUE ([id]), CONSTRAINT u UNIQUE (b, id))",
			`CREATE TABLE "t" ("ID" TEXT NOT NULL, "b" TEXT, PRIMARY KEY ("id")) WITHOUT ROWID`,
		},
		{
			"CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, a TEXT DEFAULT 0, b BOOLEAN DEFAULT false, c BLOB DEFAULT X'', d INTEGER DEFAULT +5, e REAL DEFAULT -1, f INTEGER DEFAULT (1+1), g TEXT DEFAULT 1.50, h INTEGER DEFAULT '12', i DEFAULT .5, j DEFAULT 1e+3, k REAL DEFAULT 9e999, l INTEGER DEFAULT -9223372036854775808, m DEFAULT NULL)",
			`CREATE TABLE "t" ("id" TEXT NOT NULL, "a" TEXT DEFAULT '0', "b" BOOLEAN DEFAULT 0, "c" BLOB DEFAULT x'', "d" INTEGER DEFAULT 5, "e" REAL DEFAULT -1.0, "f" INTEGER DEFAULT (1+1), "g" TEXT DEFAULT '1.5', "h" INTEGER DEFAULT 12, "i" DEFAULT 0.5, "j" DEFAULT 1000.0, "k" REAL DEFAULT 9e999, "l" INTEGER DEFAULT -9223372036854775808, "m", PRIMARY KEY ("id")) WITHOUT ROWID`,
		},
	} {
		got := parse(t, c.in)
		if len(got) != 1 || got[0].SQL() != c.want {
			t.Errorf("%q\n got %s\nwant %s", c.in, got[0].SQL(), c.want)
			continue
		}
		if again := parse(t, got[0].SQL()); again[0].ID != got[0].ID || again[0].SQL() != c.want {
			t.Errorf("its own SQL is read as %s", again[0].SQL())
		}
	}
}

// DROP INDEX IF EXISTS is accepted for an index that no file creates.
func TestParseReadsIndexes(t *testing.T) {
	got := parse(t, "CREATE TABLE T (id TEXT NOT NULL PRIMARY KEY, a, b);\nDROP INDEX IF EXISTS old;\nCREATE INDEX IF NOT EXISTS [T_a] ON t (a COLLATE NOCASE DESC, lower(b)) WHERE a > ';' -- some\n;")
	want := []schema.Index{{Name: "t_a", Spelled: "T_a", Terms: "a COLLATE NOCASE DESC, lower(b)", Where: "a > ';'"}}
	same(t, "indexes", want, got[0].Indexes)
	if sql, want := got[0].Indexes[0].SQL("t"), `CREATE INDEX "T_a" ON "t" (a COLLATE NOCASE DESC, lower(b)) WHERE a > ';'`; sql != want {
		t.Errorf("SQL %s, want %s", sql, want)
	}
}

// The output of .schema in the sqlite3 shell contains SQLite's internal tables.
func TestTablesOfSQLiteItselfArePassedOver(t *testing.T) {
	got, err := sqlfile.ParseSQL(`CREATE TABLE parts (id TEXT NOT NULL PRIMARY KEY, stock INTEGER);
CREATE TABLE sqlite_stat1(tbl,idx,stat);
CREATE TABLE IF NOT EXISTS "sqlite_stat4"(tbl,idx,neq,nlt,ndlt,sample);
CREATE TABLE sqlite_sequence(name,seq);`)
	if err != nil || len(got) != 1 || got[0].Name != "parts" {
		t.Errorf("%v, %v", got, err)
	}
}

func TestParsedTableHasTheIdsOfItsDefinition(t *testing.T) {
	a := parse(t, "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, v INTEGER NOT NULL DEFAULT 7) WITHOUT ROWID")
	same(t, "tables", a, parse(t, a[0].SQL()))
}

// The rules for schema files: each refusal has its line, table and
// rule, and what to write instead.
func TestParseRefusesByName(t *testing.T) {
	for _, c := range []struct {
		sql  string
		rule schema.Rule
		want string
	}{
		{"DROP TABLE t", schema.RuleStatement, "DROP TABLE is not allowed"},
		{"ATTACH 'x.db' AS x", schema.RuleStatement, "ATTACH 'X.DB' is not allowed"},
		{"CREATE TABLE temp.t (a TEXT NOT NULL PRIMARY KEY)", schema.RuleSyntax, "temporary table"},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY, b AS (load_extension(a)))", schema.RuleSyntax, "load_extension"},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY, b AS (length(hex(zeroblob(1000000000)))))", "", ""}, // nothing evaluates the expression
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY, CHECK (a IN (" + strings.Repeat("'x',", 200_000) + "1)))", schema.RuleLimit, "over the limit of 61440"},
		{many(1001, "CREATE TABLE t%d (a TEXT NOT NULL PRIMARY KEY);"), schema.RuleLimit, "1001 tables in the files are over the limit of 1000"},
		{many(1, "CREATE TABLE t%d (a TEXT NOT NULL PRIMARY KEY);") + many(65, "CREATE INDEX i%d ON t0 (a);"), schema.RuleLimit, "65 indexes"},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY, b CHECK (date(", schema.RuleSyntax, ""}, // an incomplete file
		{"PRAGMA x", schema.RuleStatement, "PRAGMA X is not allowed"},
		{"INSERT INTO t VALUES (1)", schema.RuleStatement, "write rows through the API"},
		{"CREATE VIRTUAL TABLE t USING fts5(a)", schema.RuleStatement, "CREATE VIRTUAL is not allowed"},
		{"CREATE TEMP TABLE t (a TEXT NOT NULL PRIMARY KEY)", schema.RuleStatement, "CREATE TEMP is not allowed"},
		{"CREATE TABLE t AS SELECT 1", schema.RuleStatement, "list its columns"},
		{"CREATE TABLE t AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT * FROM n", schema.RuleStatement, "CREATE TABLE AS"},
		{"CREATE VIEW v AS SELECT 1", schema.RuleView, "CREATE VIEW"},
		{"CREATE TRIGGER x AFTER INSERT ON t BEGIN DELETE FROM t; DELETE FROM u; END", schema.RuleTrigger, "CREATE TRIGGER"},
		{"CREATE TABLE t (a INTEGER NOT NULL PRIMARY KEY AUTOINCREMENT)", schema.RuleChosenKey, "AUTOINCREMENT is not supported"},
		{"CREATE TABLE t (a INTEGER PRIMARY KEY)", schema.RuleChosenKey, "write a INTEGER NOT NULL and give the key"},
		{"CREATE TABLE t (a INTEGER PRIMARY KEY) STRICT", schema.RuleChosenKey, "SQLite would choose"},
		{"\nCREATE TABLE t (\na TEXT PRIMARY KEY)", schema.RuleNullableKey, "line 3: table t: key column a may be NULL: write a TEXT NOT NULL (rule nullable-key)"},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY, b TEXT UNIQUE)", schema.RuleUnique, "make these columns the primary key"},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY, b TEXT, UNIQUE (b))", schema.RuleUnique, "make these columns the primary key"},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY, b);\nCREATE UNIQUE INDEX i ON t (b)", schema.RuleUnique, "line 2: index i is UNIQUE"},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY, b TEXT REFERENCES t (a) ON DELETE SET NULL DEFERRABLE INITIALLY DEFERRED)", schema.RuleForeignKey, "REFERENCES"},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY, FOREIGN KEY (a) REFERENCES t)", schema.RuleForeignKey, "REFERENCES"},
		{"CREATE TABLE t (a TEXT NOT NULL COLLATE NOCASE PRIMARY KEY)", schema.RuleKeyCollation, "COLLATE NOCASE"},
		{"CREATE TABLE t (a TEXT NOT NULL, PRIMARY KEY (a COLLATE rtrim))", schema.RuleKeyCollation, "COLLATE RTRIM"},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY ON CONFLICT REPLACE)", schema.RuleConflict, "INSERT OR REPLACE"},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY, b NOT NULL ON CONFLICT IGNORE)", schema.RuleConflict, "INSERT OR IGNORE"},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY, b CHECK (b > CURRENT_TIMESTAMP))", schema.RuleTime, "CHECK (b > CURRENT_TIMESTAMP) depends on the current time"},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY, b, CHECK (b IS NULL OR b <= unixepoch()))", schema.RuleTime, "unixepoch()) depends on the current time"},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY, b, late AS (b < datetime('now', '-1 day')))", schema.RuleTime, "AS (b < datetime('now', '-1 day')) depends on the current time"},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY, b, c AS (datetime(b, 'unixepoch', 'localtime')))", schema.RuleTime, "'localtime')) depends on the current time"},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY, b);\nCREATE INDEX i ON t (a) WHERE b > date('now')", schema.RuleTime, "line 2: index i depends on the current time"},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY, b CHECK (b IN ('now', 'utc')), c DEFAULT (datetime('now')), d AS (date(b, '+1 day')), e AS (strftime('%Y', b)), date CHECK (date > 0))", "", ""},
		{"CREATE TABLE t (a REAL NOT NULL PRIMARY KEY)", schema.RuleRealKey, "1 and 1.0 would be equal keys"},
		{"CREATE TABLE t (a TEXT)", schema.RuleNoKey, "no primary key"},
		{"CREATE TABLE t (a TEXT, b AS (a), PRIMARY KEY (b))", schema.RuleSyntax, "generated columns cannot be part of the PRIMARY KEY"},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY, _fb_w TEXT)", schema.RuleName, `"_fb_w" is reserved`},
		{"CREATE TABLE _fb_t (a TEXT NOT NULL PRIMARY KEY)", schema.RuleName, "is reserved"},
		{"CREATE TABLE Fleet_t (a TEXT NOT NULL PRIMARY KEY)", schema.RuleName, "is reserved"},
		{"-- firebreak: local\nCREATE TABLE fleet_t (a)", schema.RuleName, "is reserved"},
		{"CREATE TABLE sqlite_t (a TEXT NOT NULL PRIMARY KEY)", schema.RuleName, "reserved"},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY); CREATE INDEX _fb_i ON t (a)", schema.RuleName, "reserved"},
		{"CREATE TABLE t (" + strings.Repeat("x", 129) + " TEXT NOT NULL PRIMARY KEY)", schema.RuleName, "129 bytes"},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY" + many(199, ", c%d") + ")", "", ""},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY" + many(1999, ", c%d") + ")", schema.RuleColumns, "2000 columns are over the limit of 200"},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY" + many(2000, ", c%d") + ")", schema.RuleSyntax, "too many columns"},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY, b 'my type')", schema.RuleColumnType, "column b"},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY, b INTEGER DEFAULT 'x') STRICT", schema.RuleDefault, "column b: default 'x'"},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY);\nCREATE TABLE t (a TEXT NOT NULL PRIMARY KEY)", schema.RuleName, "line 2: table t: it is defined twice"},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY);\nCREATE TABLE IF NOT EXISTS T (a TEXT NOT NULL PRIMARY KEY)", schema.RuleName, "line 2: table t: it is defined twice"},
		{"-- firebreak: owned by b\nCREATE TABLE t (a TEXT NOT NULL PRIMARY KEY, b TEXT)", schema.RuleOwner, "owner column b is not the first"},
		{"-- firebreak: owned by a\nCREATE TABLE t (a INTEGER NOT NULL PRIMARY KEY)", schema.RuleOwner, "owner column is not TEXT"},
		{"-- firebreak: ranked by n\nCREATE TABLE t (a TEXT NOT NULL PRIMARY KEY, n INTEGER)", schema.RuleRank, "may be NULL"},
		{"-- firebreak: something\nCREATE TABLE t (a TEXT NOT NULL PRIMARY KEY)", schema.RuleMark, `"firebreak: something" is not understood`},
		{"-- firebreak: local\n-- firebreak: shared\nCREATE TABLE t (a TEXT NOT NULL PRIMARY KEY)", schema.RuleMark, "has 2 `-- firebreak:` comments"},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY);\n-- firebreak: local\nDROP INDEX IF EXISTS x", schema.RuleMark, "does not belong to any table"},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY);\n-- firebreak: owned by a\n", schema.RuleMark, `line 2: comment "firebreak: owned by a" does not belong to any table`},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY", schema.RuleSyntax, "incomplete input"},
		{"CREATE TABLE t (a\x00 TEXT NOT NULL PRIMARY KEY)", schema.RuleSyntax, "NUL"},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY) -- \xff", schema.RuleSyntax, "UTF-8"},
		{strings.Repeat(" ", 1<<20+1), schema.RuleSyntax, "over the limit"},
		{"CREATE INDEX i ON Nowhere (a)", schema.RuleSyntax, "index i is on table nowhere, which the schema files do not create"},
		{"CREATE TABLE t (a TEXT NOT NULL, b TEXT NOT NULL, UNIQUE (a), PRIMARY KEY (a, b))", schema.RuleUnique, "line 1: table t: UNIQUE is supported only"},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY, b TEXT, UNIQUE (a COLLATE NOCASE, b))", schema.RuleUnique, "UNIQUE is supported only"},
		{"DROP INDEX i", schema.RuleDropIndex, "IF EXISTS"},
		{"DROP TABLE t", schema.RuleStatement, "DROP TABLE IF EXISTS"},
		{"DROP TABLE IF EXISTS T;\nCREATE TABLE t (a TEXT NOT NULL PRIMARY KEY)", schema.RuleStatement, "line 1: table t: the schema files both create and drop it"},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY);\nDROP TABLE IF EXISTS u", "", ""},
		{"\n-- firebreak local\nCREATE TABLE t (a TEXT NOT NULL PRIMARY KEY)", schema.RuleMark, "line 2: comment \"firebreak local\" is not understood: write it as a comment of its own, with a colon: -- firebreak: local"},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY) -- Firebreak - owned by a", schema.RuleMark, "-- firebreak: owned by a"},
		{"--- firebreak: local\nCREATE TABLE t (a TEXT NOT NULL PRIMARY KEY)", schema.RuleMark, "line 1"},
		{"/*\n * Scratch space.\n * firebreak: local\n */\nCREATE TABLE t (a TEXT NOT NULL PRIMARY KEY)", schema.RuleMark, "line 3"},
		{"-- firebrake: owned by a\nCREATE TABLE t (a TEXT NOT NULL PRIMARY KEY)", schema.RuleMark, `"firebrake: owned by a" is not understood: write it as a comment of its own, with a colon: -- firebreak: owned by a`},
		{"/* rows stay local\n@Fire-break owned_by=a */\nCREATE TABLE t (a TEXT NOT NULL PRIMARY KEY)", schema.RuleMark, "line 2: comment \"Fire-break owned_by=a\" is not understood: write it as a comment of its own, with a colon: -- firebreak: owned by a"},
		{"-- firebreaks: local\nCREATE TABLE t (a TEXT NOT NULL PRIMARY KEY)", schema.RuleMark, "-- firebreak: local"},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY,\nholder\u202fTEXT)", schema.RuleSyntax, "line 2: \"holder\\u202fTEXT\" contains the character U+202F"},
		{"CREATE TABLE t (a\u200b TEXT NOT NULL PRIMARY KEY)", schema.RuleSyntax, "U+200B"},
		{"CREATE\u00a0TABLE t (a TEXT NOT NULL PRIMARY KEY)", schema.RuleSyntax, "U+00A0"},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY, b TEXT DEFAULT “nobody”)", schema.RuleSyntax, "U+201C"},
		{"CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY， b TEXT)", schema.RuleSyntax, "U+FF0C"},
		{"CREATE TABLE t (straße TEXT NOT NULL PRIMARY KEY, \"a\u200bb\" TEXT DEFAULT '“nobody”') -- that’s fine", "", ""},
		{"CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, a);\nCREATE INDEX i ON t (a);\nDROP INDEX IF EXISTS I", schema.RuleDropIndex, "line 3: the schema files both create and drop index i"},
		{"CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, a);\nDROP INDEX IF EXISTS i;\nCREATE INDEX i ON t (a)", schema.RuleDropIndex, "line 2: the schema files both create and drop index i"},
	} {
		_, err := sqlfile.ParseSQL(c.sql)
		if c.rule == "" {
			if err != nil {
				t.Errorf("%.60q: %v", c.sql, err)
			}
			continue
		}
		var r *schema.Refusal
		if !errors.As(err, &r) || r.Rule != c.rule || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.60q: error %v, want %q by rule %s", c.sql, err, c.want, c.rule)
		}
	}
}

// The `-- firebreak:` comment may be in any case, and before or after the
// table. A comment without a table is an error.
func TestMarksAreReadInEverySpelling(t *testing.T) {
	for mark, want := range map[string]record.Kind{
		"-- firebreak: owned by node": record.Owned, "--FIREBREAK : Owned By NODE": record.Owned, `/* Firebreak: owned by "node" */`: record.Owned,
		"-- Firebreak: LOCAL": 0, "-- its backups are owned by ops": record.Shared, "-- tables of firebreak: local": record.Shared,
	} {
		if got := parse(t, mark+"\nCREATE TABLE t (node TEXT NOT NULL PRIMARY KEY)"); got[0].Kind != want {
			t.Errorf("%s: kind %v, want %v", mark, got[0].Kind, want)
		}
	}
	if got := parse(t, "-- firebreak: owned by \"a host\"\nCREATE TABLE t (\"A host\" TEXT NOT NULL PRIMARY KEY)"); got[0].Kind != record.Owned {
		t.Errorf("kind %v", got[0].Kind)
	}
}

func many(n int, format string) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format, i)
	}
	return b.String()
}

// A file with errors is refused completely, and all errors are reported at
// once.
func TestParseSaysEverythingAtOnce(t *testing.T) {
	_, err := sqlfile.ParseSQL(`CREATE TABLE routes (
    id TEXT PRIMARY KEY,
    app TEXT
);
CREATE TABLE good (id TEXT NOT NULL PRIMARY KEY, v TEXT);
INSERT INTO routes (id, app) VALUES ('r1', 'web');
`)
	want := "schema: line 2: table routes: key column id may be NULL: write id TEXT NOT NULL (rule nullable-key)\n" +
		"line 6: INSERT INTO is not allowed in a schema file: use only CREATE TABLE, CREATE INDEX, DROP TABLE IF EXISTS and DROP INDEX IF EXISTS; to add a column, edit its CREATE TABLE; " +
		"write rows through the API once the schema is loaded (rule statement)"
	if err == nil || err.Error() != want {
		t.Errorf("error %v\nwant  %s", err, want)
	}
}

func FuzzParseSQL(f *testing.F) {
	f.Add("-- firebreak: owned by node\nCREATE TABLE IF NOT EXISTS m (node TEXT NOT NULL, id INT NOT NULL, v TEXT UNIQUE, PRIMARY KEY (node, id)) WITHOUT ROWID;")
	f.Add("CREATE TABLE t (a TEXT NOT NULL PRIMARY KEY, CHECK (a <> ')')) -- firebreak: local")
	f.Add("create table t(a not null primary key default ';' check(\"a\"='x''') , [b c]);")
	f.Add("create table t(a int not null, b as (a+1), primary key(a)); create index i on t(b) where a>1; drop index if exists x")
	f.Add("CREATE TABLE T (Id TEXT PRIMARY KEY, v ANY DEFAULT 1e+5, w DEFAULT (random())) STRICT, WITHOUT ROWID")
	f.Fuzz(func(t *testing.T, sql string) {
		tables, err := sqlfile.ParseSQL(sql)
		if err != nil {
			return
		}
		for _, table := range tables {
			if table.Kind == 0 {
				continue
			}
			again, err := sqlfile.ParseSQL(table.SQL())
			if err != nil || again[0].Name != table.Name || again[0].SQL() != table.SQL() {
				t.Errorf("%q is %+v, whose own SQL is %q: %v", sql, table, table.SQL(), err)
			}
		}
	})
}
