package postgres_test

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
)

const nine = "SELECT value FROM generate_series(1, 9)"

func (c *client) wantTag(want, sql string) {
	c.t.Helper()
	if got := c.run(sql); got != want {
		c.t.Errorf("%s answers %q, want %q", sql, got, want)
	}
}

func TestCursorMovesForward(t *testing.T) {
	inEachMode(t, func(t *testing.T, c *client) {
		c.run("BEGIN")
		c.run("DECLARE C NO SCROLL CURSOR WITHOUT HOLD FOR SELECT value FROM generate_series(1, $1::int) FOR READ ONLY", 12)
		c.want("", "FETCH 0 c")
		c.want("[1]", "FETCH FIRST c")
		c.want("[2] [3]", `FETCH FORWARD 2 FROM "c"`)
		c.wantTag("MOVE 2", "MOVE 2 IN c")
		c.want("[6]", "FETCH c")
		c.want("[8]", "FETCH RELATIVE 2 c")
		c.want("[10]", "FETCH ABSOLUTE 10 c")
		c.wantTag("FETCH 2", "FETCH ALL c")
		c.want("", "FETCH NEXT FROM c")
		c.wantTag("CLOSE CURSOR", "CLOSE c")
		c.wantTag("DECLARE CURSOR", "DECLARE c BINARY CURSOR FOR "+nine)
		c.want("[9]", "FETCH LAST c")
	})
}

func TestRefusedCursorCommandLosesNoRow(t *testing.T) {
	c := serveNode(t).connect(simple)
	c.run("DECLARE c CURSOR WITH HOLD FOR " + nine + "; MOVE 2 c")
	for code, statements := range map[string][]string{
		"55000": {"FETCH PRIOR c", "MOVE BACKWARD ALL IN c", "FETCH -1 c", "FETCH 0 c", "MOVE ABSOLUTE 0 c", "FETCH FIRST c"},
		"42601": {"FETCH", "FETCH 1.5 c", "FETCH $1 c", "FETCH 1 c d", "CLOSE", "DECLARE d", "DECLARE d CURSOR FOR", `DECLARE "" CURSOR FOR SELECT 1`},
		"34000": {`FETCH "C"`, "CLOSE d"},
		"42P03": {"DECLARE c CURSOR WITH HOLD FOR SELECT 1"},
		"25P01": {"DECLARE d CURSOR FOR SELECT 1"},
		"0A000": {"DECLARE d SCROLL CURSOR FOR SELECT 1", "DECLARE d CURSOR WITH HOLD FOR DELETE FROM things RETURNING id"},
	} {
		for _, sql := range statements {
			wantCode(t, code, c.PgConn().Exec(t.Context(), sql).Close())
		}
	}
	c.want("[3]", "FETCH c")
}

func TestFetchThatIsPreparedAgainLosesNoRow(t *testing.T) {
	c := serveNode(t).connect(prepared)
	c.run("DECLARE c CURSOR WITH HOLD FOR " + nine)
	c.want("[1]", "FETCH c")
	c.run("CLOSE c; DECLARE c CURSOR WITH HOLD FOR SELECT 'a', 'b'")
	c.fails("0A000", "FETCH c")
	c.want("[a b]", "FETCH c")
}

func TestCursorLivesAsLongAsInPostgreSQL(t *testing.T) {
	c := serveNode(t).connect(simple)
	c.run("BEGIN; DECLARE plain CURSOR FOR " + nine + "; DECLARE held CURSOR WITH HOLD FOR " + nine)
	c.run("SAVEPOINT a; DECLARE undone CURSOR WITH HOLD FOR " + nine + "; MOVE plain; ROLLBACK TO a")
	c.fails("34000", "FETCH undone")
	c.wantAnswers("25P02", &pgproto3.Execute{Portal: "plain"})
	c.run("ROLLBACK TO a")
	c.want("[2]", "FETCH plain")
	c.run("COMMIT; BEGIN; DECLARE undone CURSOR WITH HOLD FOR " + nine + "; ROLLBACK")
	c.want("[held true]", "SELECT name, is_holdable FROM pg_cursors")
	c.want("[1]", "FETCH held")
	c.run("DISCARD ALL")
	c.fails("34000", "FETCH held")
}

func TestCursorsAndPortalsStandForEachOther(t *testing.T) {
	c := serveNode(t).connect(simple)
	c.run("BEGIN; DECLARE c CURSOR FOR " + nine)
	c.wantAnswers("[1] …", &pgproto3.Describe{ObjectType: 'P', Name: "c"}, &pgproto3.Execute{Portal: "c", MaxRows: 1})
	c.wantAnswers("", &pgproto3.Parse{Query: nine}, &pgproto3.Bind{DestinationPortal: "p"})
	c.wantTag("MOVE 8", "MOVE FORWARD 8 p")
	c.wantAnswers("[9] SELECT 1", &pgproto3.Execute{Portal: "p"})

	next := &pgproto3.Execute{Portal: "f", MaxRows: 1}
	c.wantAnswers("[2] …", &pgproto3.Parse{Query: "FETCH 3 c"}, &pgproto3.Bind{DestinationPortal: "f"}, next)
	c.run("CLOSE c")
	c.wantAnswers("55000", next)
}

func TestCursorsAreLimitedAndFreed(t *testing.T) {
	c := serveNode(t).connect(simple)
	fill := func() int {
		for n := range 2000 {
			if _, err := c.Exec(t.Context(), fmt.Sprintf("DECLARE c%d CURSOR WITH HOLD FOR SELECT zeroblob(200000)", n)); err != nil {
				wantCode(t, "53000", err)
				return n
			}
		}
		return 0
	}
	first := fill()
	c.run("CLOSE ALL")
	if again := fill(); first == 0 || again != first {
		t.Errorf("the session held %d cursors, and then %d", first, again)
	}
}

func TestCursorAndCopyReadAtARouterAsSelectDoes(t *testing.T) {
	c := serveRouter(t).connect()
	c.run("BEGIN; DECLARE c CURSOR FOR " + ids)
	c.wantCopy("ams\ta\nams\tb\nnrt\ta\nnrt\tb\n", "COPY things (id) TO STDOUT")
	c.run("SET LOCAL firebreak.reduce = 'SELECT count(*) FROM rows'")
	c.wantCopy("4\n", "COPY things TO STDOUT")
	c.want("[ams a] [ams b] [nrt a]", "FETCH 3 c")
}
