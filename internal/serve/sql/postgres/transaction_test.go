package postgres_test

import (
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
)

const ids = "SELECT id FROM things ORDER BY id"

func TestTransactionIsWholeAndSeesItsOwnWrites(t *testing.T) {
	p := serveNode(t)
	c, other := p.connect(), p.connect()
	c.run("BEGIN")
	c.want("", ids)
	other.run("INSERT INTO things (id) VALUES ('a')") // a transaction that has only read holds nothing
	c.run("INSERT INTO things (id) VALUES ($1)", "b")
	c.want("[a] [b]", ids)
	c.run("PRAGMA table_info(things)")
	other.want("[a]", ids)
	c.run("COMMIT")
	other.want("[a] [b]", ids)

	c.run("BEGIN; DELETE FROM things; ROLLBACK")
	c.run("BEGIN; DELETE FROM things")
	c.fails("42P01", "SELECT * FROM nope")
	c.fails("25P02", ids)
	c.fails("25P02", "DELETE FROM things")
	if status, tag := c.PgConn().TxStatus(), c.run("COMMIT"); status != 'E' || tag != "ROLLBACK" {
		t.Errorf("after an error the status is %c, and COMMIT answers %q", status, tag)
	}
	c.run("BEGIN; DELETE FROM things")
	c.Close(t.Context())
	other.run("INSERT INTO things (id) VALUES ('c')")
	other.want("[a] [b] [c]", ids)
}

func TestRollbackToKeepsEarlierWrites(t *testing.T) {
	c := serveNode(t).connect(simple)
	c.run("BEGIN; SET LOCAL application_name = kept; SAVEPOINT a; INSERT INTO things (id) VALUES ('undone')")
	c.fails("42P01", "SELECT * FROM nope")
	c.run("ROLLBACK TO a")
	c.want("[kept]", "SHOW application_name")
	c.run("INSERT INTO things (id) VALUES ('a'); SAVEPOINT b; INSERT INTO things (id) VALUES ('b'); RELEASE SAVEPOINT a; COMMIT")
	c.want("[a] [b]", ids)

	c.run(`BEGIN; DELETE FROM things WHERE id = 'a'; SAVEPOINT "A"; INSERT INTO things (id) VALUES ('c'); SAVEPOINT a`)
	for _, e := range [][2]string{
		{"23505", "INSERT OR FAIL INTO things (id) VALUES ('d'), ('b')"},
		{"42P01", "SELECT * FROM nope"},
		{"42501", "SELECT load_extension('x')"},
		{"3B001", "ROLLBACK TO nope"},
	} {
		c.run("DELETE FROM things WHERE id = 'c'")
		c.fails(e[0], e[1])
		c.fails("25P02", "RELEASE a")
		c.run("ROLLBACK TO a")
		c.want("[b] [c]", ids)
	}
	c.wantTag("COMMIT", `ROLLBACK TO "A"; COMMIT`)
	c.want("[b]", ids)
}

func TestCommitIsAnErrorAfterRollbackToHasFailed(t *testing.T) {
	inEachMode(t, func(t *testing.T, c *client) {
		for savepoint, code := range map[string]string{"a": "40000", "nope": "3B001"} {
			c.run("BEGIN; INSERT INTO things (id) VALUES ('a'); SAVEPOINT a")
			c.fails("23505", "INSERT OR ROLLBACK INTO things (id) VALUES ('a')")
			c.fails(code, "ROLLBACK TO "+savepoint)
			c.fails("25P02", "RELEASE a")
			c.fails("40000", "COMMIT")
			c.want("", ids)
		}
	})
}

func TestPortalReportsNoWriteThatItDidNotMake(t *testing.T) {
	c := serveNode(t).connect(simple)
	run := &pgproto3.Execute{Portal: "p"}
	bind := &pgproto3.Bind{DestinationPortal: "p"}
	c.wantAnswers("INSERT 0 1 55000", &pgproto3.Parse{Query: "INSERT INTO things (id) VALUES ('a')"}, bind, run, run)
	c.run("BEGIN")
	c.wantAnswers("", &pgproto3.Parse{Query: "INSERT INTO things (id, n) VALUES ('a', 13) RETURNING id"}, bind)
	c.run("SAVEPOINT a")
	c.wantAnswers("23514", run)
	c.run("ROLLBACK TO a")
	c.wantAnswers("55000", run)
}

func TestStatementsThatAreSentTogetherCommitTogether(t *testing.T) {
	inEachMode(t, func(t *testing.T, c *client) {
		var batch pgx.Batch
		for _, id := range []string{"a", "b", "a"} {
			batch.Queue("INSERT INTO things (id) VALUES ($1)", id)
		}
		wantCode(t, "23505", c.SendBatch(t.Context(), &batch).Close())
		c.want("", ids)
		c.fails("22021", "INSERT INTO things (id) VALUES (printf('%s', x'ff')) RETURNING id")
		c.want("", ids)
	})
}

func TestCancelAfterTheCommitIsNoError(t *testing.T) {
	c := serveNode(t).connect(simple)
	results := c.PgConn().Exec(t.Context(), "INSERT INTO things (id) VALUES ('a'); "+manyRows(30_000, 1000))
	results.NextResult()
	results.ResultReader().Close()
	results.NextResult() // the rows have begun, and fill the connection
	if err := c.PgConn().CancelRequest(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := results.Close(); err != nil {
		t.Errorf("the row is written, and the client gets %v", err)
	}
}

func TestWriteThatFailsAtItsCommitIsAnError(t *testing.T) {
	inEachMode(t, func(t *testing.T, c *client) {
		c.fails("54000", "INSERT INTO things (id, b) VALUES ('a', zeroblob(100000))")
		c.run("BEGIN; INSERT INTO things (id) VALUES ('a'); INSERT INTO mine VALUES ('w2', 'a')")
		c.fails("42501", "COMMIT")
		c.want("", ids)
	})
}

func TestSleepingTransactionIsRolledBack(t *testing.T) {
	db := openDB(t, 200*time.Millisecond)
	p := serve(t, nodeOf(db))
	for _, next := range []string{"COMMIT", "DELETE FROM things", ids, "ROLLBACK TO a"} {
		c := p.connect(simple)
		for { // on a busy host the time may be over before the client sleeps
			if _, err := c.Exec(t.Context(), "ROLLBACK; BEGIN; INSERT INTO things (id) VALUES ('a'); SAVEPOINT a"); err == nil {
				break
			}
		}
		_, _, _ = db.Exec(t.Context(), sqlite.Request{Statements: []sqlite.Statement{{SQL: "DELETE FROM mine"}}}) // returns after the sleeper's end
		c.fails("25P04", next)
		if next == "ROLLBACK TO a" {
			c.fails("25P04", "COMMIT")
		}
		c.run("ROLLBACK")
		c.want("", ids)
	}
}

func TestBeginImmediateKeepsOtherWritesOut(t *testing.T) {
	p := serveNode(t)
	c, other := p.connect(), p.connect(simple)
	c.run("BEGIN IMMEDIATE")
	other.run("SET statement_timeout = 20")
	other.fails("57014", "INSERT INTO things (id) VALUES ('a')")
	c.run("COMMIT")
	other.run("RESET statement_timeout; INSERT INTO things (id) VALUES ('a')")
}

func TestReadOnlyRefusesEveryWrite(t *testing.T) {
	cfg := nodeOf(openDB(t, 0))
	writable := serve(t, cfg).connect()
	writable.run("INSERT INTO things (id) VALUES ('a')")
	writable.run("BEGIN READ ONLY; RESET ALL")
	writable.fails("25006", "DELETE FROM things")
	writable.run("ROLLBACK; SET SESSION CHARACTERISTICS AS TRANSACTION READ ONLY")
	writable.fails("25006", "DELETE FROM things")

	cfg.Writer = nil
	c := serve(t, cfg).connect()
	c.run("SET default_transaction_read_only = off")
	for _, sql := range []string{"DELETE FROM things", "WITH x AS (SELECT 1) DELETE FROM things RETURNING id", "BEGIN IMMEDIATE"} {
		if e := c.fails("25006", sql); !strings.Contains(e.Hint, "postgres.listen") {
			t.Errorf("%s: hint is %q", sql, e.Hint)
		}
	}
	c.fails("42501", "PRAGMA user_version = 1")
	c.want("[a]", ids)
}

func TestStoppingServerRollsBack(t *testing.T) {
	db := openDB(t, 0)
	p := serve(t, nodeOf(db))
	c := p.connect()
	c.run("BEGIN; INSERT INTO things (id) VALUES ('a')")
	p.stop()
	c = serve(t, nodeOf(db)).connect()
	c.run("INSERT INTO things (id) VALUES ('b')")
	c.want("[b]", ids)
}
