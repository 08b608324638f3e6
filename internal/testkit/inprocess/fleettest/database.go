package fleettest

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/engine/mesh/gossip"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/lab/plainsqlite"
	"github.com/firebreak-dev/firebreak/internal/ops/data/query"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/jsonvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
	"github.com/firebreak-dev/firebreak/internal/testkit/shortdir"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region"
)

// Schema has the tables of a Database.
const Schema = `
CREATE TABLE machines (id TEXT NOT NULL PRIMARY KEY, app TEXT NOT NULL DEFAULT '', port INTEGER, doc TEXT,
	name TEXT AS (json_extract(doc, '$.name')));
CREATE TABLE types (id TEXT NOT NULL PRIMARY KEY, i INTEGER, r REAL, t TEXT, b BLOB);
CREATE TABLE pairs (a TEXT NOT NULL, b INTEGER NOT NULL, PRIMARY KEY (a, b));
CREATE TABLE strict (id INTEGER NOT NULL PRIMARY KEY, n INTEGER NOT NULL, x ANY) STRICT;
-- firebreak: owned by worker
CREATE TABLE mine (worker TEXT NOT NULL, id TEXT NOT NULL, v TEXT, PRIMARY KEY (worker, id));
`

// Database is iad/w1, the only node of its region, for tests of SQL. It can be restarted. Its methods
// fail the test on an error.
type Database struct {
	Client    *client.Client // asks the node at its socket
	Socket    string
	SchemaDir string // the node reads it at each start
	Stop      func()

	t     testing.TB
	fleet *Fleet
	cfg   region.Config
}

// StartDatabase starts a node with the tables of Schema.
func StartDatabase(t testing.TB) *Database {
	t.Helper()
	dir := shortdir.New(t)
	d := &Database{t: t, fleet: New(t), Socket: filepath.Join(dir, "s")}
	d.SchemaDir = filepath.Dir(d.File("a.sql", Schema))
	d.cfg = region.Config{
		Fleet: Name, Region: "iad", Node: "w1", Generation: gossip.Generation{Number: 1, Bits: 7}, Version: "test",
		Identity: d.fleet.Source(identity.ID{Role: identity.Node, Region: "iad", Name: "w1"}),
		Data:     filepath.Join(dir, "d"), Schema: d.SchemaDir, Durability: sqlite.OS,
		Gossip: "127.0.0.1:0", GRPC: "127.0.0.1:0", Socket: d.Socket,
	}
	d.Client = d.fleet.Client(identity.Operator, client.Settings{Socket: d.Socket}).WithTimeout(time.Minute)
	d.Start()
	return d
}

// Start starts the node again after Stop.
func (d *Database) Start() {
	d.t.Helper()
	n, err := region.New(d.t.Context(), d.cfg)
	d.fleet.check(err)
	d.Stop = d.fleet.Go(n.Run)
}

// WaitReady waits until the node is ready.
func (d *Database) WaitReady() {
	d.t.Helper()
	Eventually(d.t, "the node is ready", func() bool {
		var status *regionpb.StatusResponse
		err := d.Client.AskNode(d.t.Context(), client.Region, client.RegionStatus(&regionpb.StatusRequest{}, &status))
		return err == nil && status.GetFit()
	})
}

// Exec runs statements as one transaction. They may create local tables. On a busy host the node may
// refuse a transaction that takes too long; Exec then repeats it.
func (d *Database) Exec(sql string) {
	d.t.Helper()
	var err error
	for range 5 {
		_, err = query.Exec(d.t.Context(), d.Client, sql, nil, true)
		if err == nil || !strings.Contains(err.Error(), "over the limit of 1s") {
			break
		}
	}
	if err != nil {
		d.t.Fatalf("%.200s: %v", sql, err)
	}
}

// Query returns the rows of a SELECT, or its error.
func (d *Database) Query(sql string) ([]sqlvalue.Row, error) {
	a, err := query.Run(d.t.Context(), d.Client, query.Config{SQL: sql, Policy: "all"})
	return a.Rows, cmp.Or(err, a.Err())
}

// Rows returns the rows of a SELECT as JSON lists, separated by spaces.
func (d *Database) Rows(sql string) string {
	d.t.Helper()
	rows, err := d.Query(sql)
	if err != nil {
		d.t.Fatalf("%s: %v", sql, err)
	}
	texts := make([]string, len(rows))
	for i, row := range rows {
		texts[i] = string(jsonvalue.AppendList(nil, row, sqlvalue.AppendJSON))
	}
	return strings.Join(texts, " ")
}

// File writes a file and returns its path.
func (d *Database) File(name, text string) string {
	d.t.Helper()
	path := filepath.Join(d.t.TempDir(), name)
	d.fleet.check(os.WriteFile(path, []byte(text), 0o600))
	return path
}

// SQLiteFile creates a plain SQLite database from a script, and returns its path.
func (d *Database) SQLiteFile(sql string) string {
	d.t.Helper()
	path := filepath.Join(d.t.TempDir(), "other.db")
	db, err := plainsqlite.Open(path, plainsqlite.Config{})
	d.fleet.check(err)
	awkward := filepath.Join(filepath.Dir(path), "other ?#%.db") // these characters mean something in a URI
	d.fleet.check(errors.Join(db.Script("PRAGMA journal_mode = DELETE;"+sql), db.Close(), os.Rename(path, awkward)))
	return awkward
}

// Eventually waits until look returns true.
func Eventually(t testing.TB, what string, look func() bool) {
	t.Helper()
	began := time.Now()
	deadline, tick := time.After(time.Minute), time.NewTicker(20*time.Millisecond)
	defer tick.Stop()
	for !look() {
		select {
		case <-deadline:
			t.Fatalf("not within a minute: %s", what)
		case <-tick.C:
			tick.Reset(20*time.Millisecond + time.Since(began)/10) // poll less often as the wait grows
		}
	}
}
