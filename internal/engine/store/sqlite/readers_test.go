package sqlite_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
)

func queryAs(db *sqlite.DB, ctx context.Context, sql string) (sqlite.Result, error) {
	return db.Query(ctx, sqlite.Query{Caller: "client bob", SQL: sql}, func([]string, store.Row) error { return nil })
}

// What sorts, groups or materialises more than its share of the disk is ended
// by name, the next query is not, and nothing stays behind.
func TestTemporarySpaceOfAQueryIsBounded(t *testing.T) {
	tmp := t.TempDir()
	t.Setenv("SQLITE_TMPDIR", tmp)
	db := openAt(t, filepath.Join(t.TempDir(), "node.db"), sqlite.Config{Limits: sqlite.Limits{Temp: 6 << 20, Time: time.Minute}})
	const rows = `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) `
	for name, sql := range map[string]string{
		"sort":        `SELECT max(r) FROM (SELECT row_number() OVER (ORDER BY hex(randomblob(200))) AS r FROM n)`,
		"distinct":    `SELECT count(*) FROM (SELECT DISTINCT hex(randomblob(200)) FROM n)`,
		"group":       `SELECT count(*) FROM (SELECT hex(randomblob(200)) AS k, count(*) FROM n GROUP BY k)`,
		"materialise": `, m AS MATERIALIZED (SELECT hex(randomblob(200)) AS k FROM n) SELECT count(*) FROM m a, m b WHERE a.k = b.k`,
	} {
		_, err := queryAs(db, t.Context(), fmt.Sprintf(rows, 100_000)+sql)
		l, ok := errors.AsType[*sqlite.LimitError](err)
		if !ok || l.What != "temporary space" || !strings.Contains(err.Error(), "temporary space") {
			t.Errorf("%s of 40 MB: %v", name, err)
		}
		if _, err := queryAs(db, t.Context(), fmt.Sprintf(rows, 1000)+sql); err != nil {
			t.Errorf("%s of 400 kB after it: %v", name, err)
		}
	}
	put(t, db, machine("w1", "m", "web"))
	if left, err := os.ReadDir(tmp); err != nil || len(left) > 0 {
		t.Errorf("%d temporary files are left, %v", len(left), err)
	}
}

func TestMemoryOfAQueryIsBounded(t *testing.T) {
	db := openAt(t, filepath.Join(t.TempDir(), "node.db"), sqlite.Config{Limits: sqlite.Limits{Readers: 1, Time: time.Minute, Memory: 1 << 20}})
	collect := func(rows int) error {
		sql := fmt.Sprintf("SELECT json_group_array(value) FROM generate_series(1, %d)", rows)
		_, err := db.Query(t.Context(), sqlite.Query{SQL: sql}, func([]string, store.Row) error { return nil })
		return err
	}
	if l, ok := errors.AsType[*sqlite.LimitError](collect(1_000_000)); !ok || l.What != "memory" {
		t.Errorf("a list of 7 MB: %v", l)
	}
	if err := collect(10_000); err != nil {
		t.Errorf("a list of 50 kB after it: %v", err)
	}
}

func TestQuerySeesOneMoment(t *testing.T) {
	db := openAt(t, filepath.Join(t.TempDir(), "node.db"), sqlite.Config{})
	for i := range 500 {
		put(t, db, machine("w1", fmt.Sprintf("m%03d", i), "old"))
	}
	var apps []string
	_, err := db.Query(t.Context(), sqlite.Query{SQL: "SELECT app FROM machines ORDER BY id"}, func(_ []string, r store.Row) error {
		if r == nil {
			return nil
		}
		if len(apps) == 0 { // in the middle of the answer
			mustExec(t, db, "UPDATE machines SET app = 'new' WHERE id = 'm499'")
			mustExec(t, db, "DELETE FROM machines WHERE id = 'm498'")
		}
		apps = append(apps, r[0].Data)
		return nil
	})
	if err != nil || len(apps) != 500 || apps[499] != "old" {
		t.Errorf("%d rows, the last %q, %v: want the 500 of the moment it began", len(apps), apps[len(apps)-1], err)
	}
}

func TestEndedQueryIsNamed(t *testing.T) {
	var log logged
	db := openAt(t, filepath.Join(t.TempDir(), "node.db"), sqlite.Config{Logger: log.logger(), Limits: sqlite.Limits{Time: 50 * time.Millisecond}})
	_, err := queryAs(db, t.Context(), `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n`)
	if l, ok := errors.AsType[*sqlite.LimitError](err); !ok || l.What != "time" {
		t.Fatal(err)
	}
	for _, want := range []string{"query canceled", `caller="client bob"`, "WITH RECURSIVE n(i)"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log lacks %q: %s", want, log.String())
		}
	}
}

func TestQueryEndsWithItsCaller(t *testing.T) {
	db := openAt(t, filepath.Join(t.TempDir(), "node.db"), sqlite.Config{})
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(20*time.Millisecond, cancel)
	_, err := queryAs(db, ctx, `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n`)
	if !errors.Is(err, context.Canceled) {
		t.Errorf("after its caller went: %v", err)
	}
	if n := db.Stats().Readers; n > 1 {
		t.Errorf("%d readers are left", n)
	}
}
