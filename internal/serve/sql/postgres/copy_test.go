package postgres_test

import (
	"io"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
)

func (c *client) wantCopy(want, sql string) {
	c.t.Helper()
	var got strings.Builder
	if _, err := c.PgConn().CopyTo(c.t.Context(), &got, sql); err != nil || got.String() != want {
		c.t.Errorf("%s\n got %q, %v\nwant %q", sql, got.String(), err, want)
	}
}

const (
	oddValues  = `COPY (SELECT NULL AS a, '' AS "b,", E'x\t\\\n' AS c, 'ü",' AS d) TO STDOUT `
	copyHeader = "PGCOPY\n\xff\r\n\x00\x00\x00\x00\x00\x00\x00\x00\x00"
)

var copies = [][2]string{
	{oddValues, `\N` + "\t\t" + `x\t\\\n` + "\tü\",\n"},
	{oddValues + "(DELIMITER ',', NULL '-', HEADER)", `a,b\,,c,d` + "\n" + `-,,x\t\\\n,ü"\,` + "\n"},
	{oddValues + "WITH CSV HEADER", "a,\"b,\",c,d\n,\"\",\"x\t\\\n\",\"ü\"\",\"\n"},
	{oddValues + `(FORMAT 'csv', HEADER False, QUOTE '''', ESCAPE '\', ENCODING 'utf-8')`, ",'','x\t\\\\\n','ü\",'\n"},
	{`COPY (VALUES ('\.')) TO STDOUT CSV`, "\"\\.\"\n"},
	{"COPY public.things TO STDOUT DELIMITER AS '|' NULL AS ''", `a|1|0.5|\\x00ff|t||7` + "\n"},
	{`COPY "things" (n, "id") TO STDOUT CSV FORCE QUOTE id HEADER`, "n,id\n1,\"a\"\n"},
	{"COPY things (n, doc) TO STDOUT (FORMAT csv, FORCE_QUOTE *)", "\"1\",\n"},
	{"COPY (SELECT amname FROM pg_am WHERE oid = 2) TO STDOUT", "heap\n"},
	{"COPY mine TO STDOUT BINARY", copyHeader + "\xff\xff"},
	{"COPY things (ok, doc) TO STDOUT (FORMAT binary)", copyHeader + "\x00\x02\x00\x00\x00\x01\x01\xff\xff\xff\xff\xff\xff"},
	{"COPY things (x) TO STDOUT (FORMAT binary)", copyHeader + "\x00\x01\x00\x00\x00\x017\xff\xff"}, // Describe calls x text
}

func TestCopyWritesTheFormatsOfPostgreSQL(t *testing.T) {
	c := serveNode(t).connect()
	c.run("INSERT INTO things VALUES ('a', 1, 0.5, x'00ff', 1, NULL, 7)")
	for _, e := range copies {
		c.wantCopy(e[1], e[0])
	}
	c.wantAnswers("COPY 1", &pgproto3.Parse{Query: "COPY (SELECT id FROM things WHERE n = $1) TO STDOUT"},
		&pgproto3.Bind{Parameters: [][]byte{[]byte("1")}}, &pgproto3.Describe{ObjectType: 'P'}, &pgproto3.Execute{})
}

func TestCopyFailsBeforeItsFirstByte(t *testing.T) {
	c := serveNode(t).connect()
	c.run("INSERT INTO things (id, n) SELECT * FROM (VALUES ('a', 1), ('b', 1.5))")
	const all = "things TO STDOUT "
	for code, statements := range map[string][]string{
		"0A000": {"things FROM STDIN", "things TO 'file'", "(DELETE FROM things RETURNING id) TO STDOUT", all + "QUOTE 'x'", all + "BINARY HEADER", all + "ENCODING 'latin1'"},
		"42601": {"", "() TO STDOUT", "(SELECT 1", "things (id + 1) TO STDOUT", all + "(nope)", all + "CSV BINARY", all + "(NULL)"},
		"22023": {all + "(FORMAT json)", all + "DELIMITER 'n'", all + "DELIMITER ''", all + "CSV NULL ','", all + "CSV QUOTE ','"},
		"42703": {"things (nope) TO STDOUT", all + "(FORMAT csv, FORCE_QUOTE (nope))"},
		"42804": {all + "BINARY"},
	} {
		for _, sql := range statements {
			_, err := c.PgConn().CopyTo(t.Context(), failOnLog{t}, "COPY "+sql)
			wantCode(t, code, err)
		}
	}
	c.wantCopy("1\n1.5\n", "COPY things (n) TO STDOUT")
}

func FuzzCopyAndCursorCommands(f *testing.F) {
	for _, e := range copies {
		f.Add(e[0])
	}
	f.Add("BEGIN; DECLARE c BINARY CURSOR WITH HOLD FOR SELECT 1; SAVEPOINT a; MOVE ABSOLUTE 1 IN c; ROLLBACK TO a; FETCH ALL c; CLOSE c")
	p := serveNode(f)
	f.Fuzz(func(t *testing.T, sql string) {
		c := port{t: t, addr: p.addr}.connect()
		c.run("SET statement_timeout = 100")
		_, err := c.PgConn().CopyTo(t.Context(), io.Discard, strings.ReplaceAll(sql, "\x00", ""))
		if c.IsClosed() {
			t.Errorf("the session has ended: %v", err)
		}
	})
}
