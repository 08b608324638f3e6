package sqlite_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/lab/plainsqlite"
)

func TestSecondOpenIsRefusedByPid(t *testing.T) {
	path := filepath.Join(t.TempDir(), "node.db")
	db := openAt(t, path, sqlite.Config{})
	_, err := sqlite.Open(t.Context(), config(t, path, sqlite.Config{}))
	if !errors.Is(err, dbfile.ErrInUse) || !strings.Contains(err.Error(), fmt.Sprint(os.Getpid())) || !strings.Contains(err.Error(), path) {
		t.Errorf("second open: %v", err)
	}
	put(t, db, machine("w1", "m", "web"))
}

// The database is of another node, cluster or fleet: the error names it and the one that
// was wanted.
func TestForeignFileIsRefusedByName(t *testing.T) {
	path := filepath.Join(t.TempDir(), "node.db")
	db := openAt(t, path, sqlite.Config{})
	put(t, db, machine("w1", "m", "web"))
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	for want, change := range map[string]func(*sqlite.Config){
		`node "w1", not "w2"`:            func(c *sqlite.Config) { c.Node = "w2" },
		`fleet "test", not "other"`:      func(c *sqlite.Config) { c.Fleet = "other" },
		`"region/iad", not "region/ams"`: func(c *sqlite.Config) { c.Cluster = "region/ams" },
		`lane "", not "iad"`:             func(c *sqlite.Config) { c.Shard = "iad" },
		"column app is in the database but not in the schema": func(c *sqlite.Config) {
			c.Tables = changed(c.Tables, func(t *schema.Table) { t.Columns = t.Columns[1:] })
		},
		"at is TIMESTAMP in the database and TEXT": func(c *sqlite.Config) {
			c.Tables = changed(c.Tables, func(t *schema.Table) { t.Columns[1].Type = "TEXT" })
		},
	} {
		cfg := config(t, path, sqlite.Config{})
		change(&cfg)
		if _, err := sqlite.Open(t.Context(), cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
	db = openAt(t, path, sqlite.Config{})
	if got := query(t, db, "SELECT id FROM machines"); len(got) != 1 {
		t.Errorf("after the refusals: %v", got)
	}
}

// changed returns tables with a change to the first.
func changed(in []schema.Table, fn func(*schema.Table)) []schema.Table {
	out := append([]schema.Table(nil), in...)
	out[0].Columns = append([]schema.Column(nil), out[0].Columns...)
	fn(&out[0])
	return out
}

// The error names the file.
func TestDamagedFileIsRefused(t *testing.T) {
	dir := t.TempDir()
	whole := filepath.Join(dir, "whole.db")
	db := openAt(t, whole, sqlite.Config{})
	for i := range 50 {
		put(t, db, machine("w1", fmt.Sprint("m", i), strings.Repeat("x", 1000)))
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	good, err := os.ReadFile(whole)
	if err != nil {
		t.Fatal(err)
	}
	if len(good) < 100_000 {
		t.Fatalf("the log was not moved into the file at close: %d bytes", len(good))
	}
	for name, content := range map[string][]byte{
		"text":      []byte(strings.Repeat("this is no database\n", 300)),
		"garbage":   append(append([]byte{}, good[:4096]...), bytes.Repeat([]byte{0xaa}, len(good)-4096)...),
		"truncated": good[:len(good)/2],
	} {
		path := filepath.Join(dir, name+".db")
		if err := os.WriteFile(path, content, 0o644); err != nil {
			t.Fatal(err)
		}
		_, err := sqlite.Open(t.Context(), config(t, path, sqlite.Config{}))
		if err == nil || !strings.Contains(err.Error(), "damaged") || !strings.Contains(err.Error(), path) {
			t.Errorf("%s: %v", name, err)
		}
	}
	other := filepath.Join(dir, "other.db")
	p, err := plainsqlite.Open(other, plainsqlite.Config{})
	if err == nil {
		err = errors.Join(p.Script("CREATE TABLE things (id)"), p.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	if _, err := sqlite.Open(t.Context(), config(t, other, sqlite.Config{})); !errors.Is(err, sqlite.ErrForeign) {
		t.Errorf("another program's database: %v", err)
	}
	if _, err := sqlite.Open(t.Context(), config(t, filepath.Join(dir, "no", "node.db"), sqlite.Config{})); err == nil || !strings.Contains(err.Error(), "no such file or directory") {
		t.Errorf("a directory that is not there: %v", err)
	}
}

func TestConfigNamesEveryProblem(t *testing.T) {
	_, err := sqlite.Open(t.Context(), sqlite.Config{Tables: []schema.Table{{Name: "_fb_x", Kind: record.Owned}}})
	for _, want := range []string{"path is empty", "fleet name is empty", "cluster name is empty", "node name is empty", `"_fb_x" is reserved`} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v lacks %q", err, want)
		}
	}
}

// Whatever its host's clock shows, a node opens its file, reads, and writes owned
// rows that other nodes take: above all that it wrote before.
func TestNoClockKeepsAFileFromOpening(t *testing.T) {
	path := filepath.Join(t.TempDir(), "node.db")
	other := openAt(t, filepath.Join(t.TempDir(), "node.db"), sqlite.Config{})
	var last uint64
	for i, at := range []time.Time{time.Now(), time.Unix(0, 0), time.Now().AddDate(4, 0, 0), time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC), time.Unix(-1<<40, 0), time.Now()} {
		db, err := sqlite.Open(t.Context(), config(t, path, sqlite.Config{Node: "w2", Now: func() time.Time { return at }}))
		if err != nil {
			t.Fatalf("at %v: %v", at, err)
		}
		if db.Incarnation().Boot <= last {
			t.Errorf("at %v: boot %d after %d", at, db.Incarnation().Boot, last)
		}
		last = db.Incarnation().Boot
		mustExec(t, db, fmt.Sprintf("INSERT INTO machines (worker, id) VALUES ('w2', 'm%d')", i))
		pull(t, other, db)
		same(t, fmt.Sprintf("rows at %v", at), []store.Row{{record.Of(i + 1)}}, query(t, db, "SELECT count(*) FROM machines"))
		same(t, fmt.Sprintf("rows elsewhere after %v", at), []store.Row{{record.Of(i + 1)}}, query(t, other, "SELECT count(*) FROM machines"))
		if err := db.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestBootThatNoStartTakesIsRefused(t *testing.T) {
	db := openAt(t, filepath.Join(t.TempDir(), "node.db"), sqlite.Config{Peers: true})
	const far = record.MaxBoot + 1
	out := push(t, db, pushed(record.Incarnation{Node: "w2", Boot: far, Bits: 1}, 1, machineRecord("w2", "m", "web")))
	if out[0].Status != store.Refused {
		t.Errorf("a peer's boot: %+v", out[0])
	}
	known := record.Position{Incarnation: record.Incarnation{Node: "w1", Boot: record.MaxBoot}, Sequence: 1}
	if err := db.Begin(t.Context(), known); err == nil || !strings.Contains(err.Error(), "another name") {
		t.Errorf("begun above the last boot: %v", err)
	}
}

// A table or column that comes later takes up what was kept for it.
func TestSchemaThatArrivesReleasesWhatWasKept(t *testing.T) {
	path := filepath.Join(t.TempDir(), "node.db")
	full := tables(t)
	withColumn := changed(full, func(t *schema.Table) {
		t.Columns = append(t.Columns, schema.Column{Name: "image", Type: "TEXT"})
		*t = t.WithIDs()
	})
	small := []schema.Table{full[0]}
	db := openAt(t, path, sqlite.Config{Tables: small})
	rec := recordOf(withColumn[0], append(machine("w2", "m", "web"), record.Of("img:1")), "")
	grant := recordOf(full[2], store.Row{record.Of("m"), record.Of(3), record.Of("w2")}, "")
	if out := push(t, db, pushed(peer, 1, rec, grant)); out[0].Withheld != 1 {
		t.Errorf("outcome %+v", out[0])
	}
	before := sums(t, db)
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	db = openAt(t, path, sqlite.Config{Tables: withColumn})
	if got := query(t, db, "SELECT image FROM machines"); len(got) != 1 || got[0][0].Data != "img:1" {
		t.Errorf("the cell of the new column is %v", got)
	}
	if got := query(t, db, "SELECT epoch FROM grants"); len(got) != 1 {
		t.Errorf("the record of the new table is %v", got)
	}
	if got := withheld(t, db); len(got) != 0 {
		t.Errorf("still withheld: %v", got)
	}
	after := sums(t, db)
	same(t, "sum of the node's rows", before.Nodes["w2"], after.Nodes["w2"])
	same(t, "sums of shared rows", before.Rows, after.Rows)
	sound(t, db)
}
