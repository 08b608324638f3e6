package sqlite_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
)

const largeSchema = "CREATE TABLE t (id INTEGER NOT NULL PRIMARY KEY, n INTEGER NOT NULL DEFAULT 0, v CHECK (v <> 'bad'))"

// fill returns a statement that inserts rows with a value of size bytes.
func fill(rows, size int) string {
	return fmt.Sprintf("WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < %d) INSERT INTO t (id, v) SELECT i, zeroblob(%d) FROM s", rows, size)
}

func TestALargeTransactionCommitsWholeOrNotAtAll(t *testing.T) {
	p := newPair(t, largeSchema)
	p.write(fill(2500, 10))
	p.refused("CHECK", "UPDATE t SET n = 1", "UPDATE t SET v = 'bad' WHERE id = 2500")
	p.refused("row of 70", "UPDATE t SET n = 1, v = iif(id = 2500, zeroblob(70000), v)")
	p.shows("SELECT count(*), sum(n) FROM t", "2500|0")
	many := make([]string, 1200)
	for i := range many {
		many[i] = fmt.Sprintf("UPDATE t SET n = 1 WHERE id = %d", i+1)
	}
	p.write(many...)
	p.shows("SELECT count(*), sum(n) FROM t", "2500|1200")
	if _, c := p.write("DELETE FROM t"); c.Records != 2500 || c.Point != p.b.At("w1") {
		t.Errorf("commit %+v, and the peer is at %v", c, p.b.At("w1"))
	}
	p.shows("SELECT count(*) FROM t", "0")
	for _, c := range []struct{ rows, size, parts int }{{1000, 1000, 1}, {1001, 1, 2}, {40, 60_000, 3}} {
		_, before := p.write("DELETE FROM t", "INSERT INTO t (id) VALUES (0)")
		if _, after := p.write(fill(c.rows, c.size)); int(after.Point.Sequence-before.Point.Sequence) != c.parts {
			t.Errorf("%+v: it went from %v to %v", c, before.Point, after.Point)
		}
	}
	p.agree()
}

func TestAnAnswerCreatesItsTablesBeforeItAppliesTheirRows(t *testing.T) {
	r := newRegion(t, "w1", "w2")
	r.load("w1", largeSchema)
	r.exec("w1", fill(2000, 600)) // more than an answer takes from the log
	pages := answer(t, r.nodes["w1"], store.Question{Have: r.nodes["w2"].Received()})
	if err := r.nodes["w2"].Receive(store.Sync).Take(t.Context(), pages...); err != nil {
		t.Fatal(err)
	}
	r.all("SELECT count(*) FROM t", "[[2000]]")
}

func TestATransactionOverTheLimitsIsRefusedAndTheRemedyWorks(t *testing.T) {
	if testing.Short() {
		t.Skip("only its size is in question")
	}
	p := newPair(t, largeSchema)
	var remedy string
	for sql, want := range map[string]error{fill(store.MaxRows+1, 1): store.ErrTooManyRows, fill(1100, 63_000): store.ErrTooManyBytes} {
		_, _, err := p.request(sqlite.Statement{SQL: sql})
		if !errors.Is(err, want) || !errors.Is(err, store.ErrTooLarge) {
			t.Fatalf("%s: %v, want %v", sql, err, want)
		}
		_, remedy, _ = strings.Cut(err.Error(), "for example: ")
	}
	p.write(fill(1001, 1))
	p.write(remedy)
	p.shows("SELECT count(*) FROM t", "1")
}

func TestAResultThatCannotBeSentWritesNothing(t *testing.T) {
	p := newPair(t, largeSchema)
	_, _, err := p.a.Exec(t.Context(), sqlite.Request{Statements: statements(fill(10, 200) + " RETURNING v"), MaxResult: 2000})
	if !errors.Is(err, store.ErrTooLarge) {
		t.Errorf("2,000 bytes and their framing: %v", err)
	}
	p.shows("SELECT count(*) FROM t", "0")
}

func TestOnlyARequestThatWritesManyRowsGetsMoreTime(t *testing.T) {
	db := openAt(t, filepath.Join(t.TempDir(), "a.db"), sqlite.Config{Tables: parse(t, largeSchema), Limits: sqlite.Limits{Exec: 50 * time.Millisecond}})
	const endless = "WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s) UPDATE t SET n = (SELECT max(i) FROM s)"
	limitAfter := func(rows int) string {
		_, _, err := db.Exec(t.Context(), sqlite.Request{Statements: statements(fill(rows, 1), endless)})
		var over *sqlite.LimitError
		if !errors.As(err, &over) {
			t.Fatalf("after %d rows: %v", rows, err)
		}
		return over.Limit
	}
	if got := limitAfter(1000); got != "50ms" {
		t.Errorf("after 1,000 rows the limit is %s", got)
	}
	for try := 0; limitAfter(1001) != "500ms"; try++ { // a busy machine may not write the rows in time
		if try == 200 {
			t.Fatal("a large request gets no more time")
		}
	}
}

// Each transaction holds the write lock for nearly all of its time.
func BenchmarkLargeTransaction(b *testing.B) {
	db := openAt(b, filepath.Join(b.TempDir(), "a.db"), sqlite.Config{Tables: parse(b, largeSchema), Durability: sqlite.OS})
	took := map[string]time.Duration{}
	b.ReportAllocs()
	for b.Loop() {
		for _, s := range [][2]string{{"insert", fill(store.MaxRows, 200)}, {"update", "UPDATE t SET n = n + 1"}, {"delete", "DELETE FROM t"}} {
			start := time.Now()
			mustExec(b, db, s[1])
			took[s[0]] += time.Since(start)
		}
	}
	for name, d := range took {
		b.ReportMetric(float64(d.Milliseconds())/float64(b.N), "ms/"+name)
	}
}
