// Package corrosiontest is a mock of Corrosion's agent: its routes for queries, transactions,
// subscriptions and updates, on real SQLite and a real socket. It is as strict as the agent, and
// prints schemas anew as that does. It has the agent's known faults on request: restarts, a new
// disk, late and missed changes, streams that fall silent, and peers that are behind.
package corrosiontest

import (
	"cmp"
	"context"
	"encoding/pem"
	"fmt"
	"net"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"uuid"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
)

// Config configures an agent.
type Config struct {
	Schema string // tables that the agent replicates, and their indexes
	Token  string // bearer token that it requires; empty for none
	TLS    bool   // serve https
	Lag    bool   // streams see a write at the next [Agent.Tick]; the real agent ticks every 600 ms
	Old    bool   // an early release, without /v1/updates

	clustered bool // the agent keeps clocks, for [Agent.Pull]
}

// Agent is a running mock. Its methods fail the test if they cannot do their work, so
// they belong to the test's goroutine.
type Agent struct {
	// Set by Start, then constant.
	t   testing.TB
	cfg Config

	// Owned by the test's goroutine.
	address string
	server  *httptest.Server // nil while stopped

	mu            sync.Mutex
	db            *dbfile.Conn
	keys          map[string][]string      // quoted key columns of the replicated tables
	subscriptions map[string]*subscription // by SQL
	changed       chan struct{}            // closed and replaced after each transaction
	pending       []change                 // since the last tick
	clocks        map[rowID]clock
	actor         uuid.UUID // a new disk has a new one
	version       int64     // of the actor's last transaction
	missing       bool      // subscriptions do not notice changes
	streams       int       // that were opened
	silenced      int       // streams up to this number send nothing more
	transactions  int       // that were requested over HTTP
}

// Start starts an agent that stops with the test.
func Start(t testing.TB, cfg Config) *Agent {
	t.Helper()
	a := &Agent{t: t, cfg: cfg, address: loopback.Host() + ":0", changed: make(chan struct{})}
	if cfg.TLS {
		a.address = "127.0.0.1:0" // the certificate of httptest names no other
	}
	a.NewDisk()
	t.Cleanup(func() {
		a.Stop()
		a.must(a.db.Close())
	})
	a.Resume()
	return a
}

func (a *Agent) must(err error) {
	a.t.Helper()
	if err != nil {
		a.t.Fatalf("mock of Corrosion: %v", err)
	}
}

// URL returns the address of the API, which a restart keeps.
func (a *Agent) URL() string {
	if a.cfg.TLS {
		return "https://" + a.address
	}
	return "http://" + a.address
}

// Authority returns the certificate with which clients verify an agent with TLS, as PEM.
func (a *Agent) Authority() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.server.Certificate().Raw})
}

// Stop closes the port and cuts all connections. The subscriptions stay.
func (a *Agent) Stop() {
	if a.server != nil {
		_ = a.server.Config.Close() // unlike the Close below, it does not wait for streams
		a.server.Close()
		a.server = nil
	}
}

// Resume serves again after Stop.
func (a *Agent) Resume() {
	a.t.Helper()
	listener, err := net.Listen("tcp", a.address)
	a.must(err)
	a.address = listener.Addr().String()
	a.server = &httptest.Server{Listener: listener, Config: a.httpServer()}
	if a.cfg.TLS {
		a.server.StartTLS()
	} else {
		a.server.Start()
	}
}

func (a *Agent) locked(fn func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	fn()
}

// Forget drops all subscriptions, as a stopped agent does after a crash.
func (a *Agent) Forget() { a.locked(func() { clear(a.subscriptions) }) }

// Miss makes subscriptions skip changes while on is true. A skipped change is also absent
// from the rows that a subscription sends to a new reader.
func (a *Agent) Miss(on bool) { a.locked(func() { a.missing = on }) }

// Silence makes the open streams send nothing more, as behind a firewall that has
// forgotten them.
func (a *Agent) Silence() { a.locked(func() { a.silenced = a.streams }) }

// Streams returns how many streams of subscriptions were opened.
func (a *Agent) Streams() (n int) {
	a.locked(func() { n = a.streams })
	return n
}

// Transactions returns how many transactions were requested over HTTP.
func (a *Agent) Transactions() (n int) {
	a.locked(func() { n = a.transactions })
	return n
}

// NewDisk replaces the database by one with the configured schema and no rows.
func (a *Agent) NewDisk() {
	a.t.Helper()
	db, err := dbfile.OpenDSN(":memory:")
	a.must(err)
	a.must(db.Script(`CREATE TABLE crsql_master (key TEXT PRIMARY KEY, value ANY);
		CREATE TABLE crsql_db_versions (site_id BLOB NOT NULL PRIMARY KEY, db_version INTEGER NOT NULL);
		CREATE TABLE __corro_bookkeeping_gaps (actor_id BLOB NOT NULL, start INTEGER NOT NULL, end INTEGER NOT NULL);
		CREATE TABLE __corro_seq_bookkeeping (site_id BLOB NOT NULL, db_version INTEGER NOT NULL);
		CREATE TABLE __corro_changed (n INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT, old TEXT, new TEXT)`))
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.db != nil {
		a.must(a.db.Close())
	}
	a.db, a.keys, a.subscriptions = db, map[string][]string{}, map[string]*subscription{}
	a.pending, a.clocks, a.actor, a.version = nil, map[rowID]clock{}, uuid.New(), 0
	a.must(a.migrate(a.cfg.Schema))
}

// Migrate runs DDL, and replicates the tables that it creates.
func (a *Agent) Migrate(sql string) {
	a.t.Helper()
	a.locked(func() { a.must(a.migrate(sql)) })
}

func (a *Agent) migrate(sql string) error {
	const keys = `SELECT t.name, c.name FROM sqlite_schema t, pragma_table_info(t.name) c
		WHERE t.type = 'table' AND c.pk > 0 AND t.rowid > ? ORDER BY c.pk`
	last, err := dbfile.Number(a.db, "SELECT max(rowid) FROM sqlite_schema")
	if err := cmp.Or(err, a.db.Script(reprint(sql)+"; SELECT 1")); err != nil {
		return err
	}
	_, rows, err := a.run(keys, record.Int(last))
	created := map[string][]string{}
	for _, r := range rows {
		created[r[0].Data] = append(created[r[0].Data], schema.Quote(r[1].Data))
	}
	for name, key := range created {
		a.keys[name] = key
		err = cmp.Or(err, a.db.Script(bookkeeping(name, key)))
	}
	return err
}

// bookkeeping returns the DDL of what stands beside a replicated table. The triggers
// log the keys of changed rows as SQL.
func bookkeeping(table string, key []string) string {
	name := func(suffix string) string { return schema.Quote(table + "__crsql_" + suffix) }
	out := fmt.Sprintf("CREATE TABLE %s (key INTEGER, col_name TEXT); CREATE INDEX %s ON %[1]s (key); "+
		"CREATE TABLE %[3]s (key INTEGER);",
		name("clock"), name("clock_dbv_idx"), name("pks"))
	before, after := keySQL("old.", key), keySQL("new.", key)
	for event, keys := range map[string]string{
		"INSERT": after + ", " + after, "UPDATE": before + ", " + after, "DELETE": before + ", " + before,
	} {
		out += fmt.Sprintf("CREATE TRIGGER %s AFTER %s ON %s BEGIN INSERT INTO __corro_changed (name, old, new) VALUES (%s, %s); END;",
			name(event), event, schema.Quote(table), schema.Literal(record.Of(table)), keys)
	}
	return out
}

// keySQL returns an expression whose value is the key of a row as a list of literals.
func keySQL(prefix string, key []string) string {
	return "quote(" + prefix + strings.Join(key, ") || ',' || quote("+prefix) + ")"
}

// run runs one statement. After an error it returns the rows before it.
func (a *Agent) run(sql string, args ...record.Value) (columns []string, rows [][]record.Value, err error) {
	s, err := a.db.Prepare(sql)
	if err != nil {
		return nil, nil, err
	}
	defer s.Close()
	if s.NumInput() != len(args) {
		return nil, nil, fmt.Errorf("got %d parameters, needed %d", len(args), s.NumInput())
	}
	err = dbfile.ReadRows(context.Background(), s, dbfile.ToDriver(args),
		func(names []string) error { columns = names; return nil },
		func(r []record.Value) error { rows = append(rows, r); return nil })
	return columns, rows, err
}

// Exec runs a statement as a transaction of another client, also while the agent is stopped.
func (a *Agent) Exec(sql string, args ...record.Value) {
	a.t.Helper()
	a.locked(func() {
		_, err := a.transact([]statement{{sql, args}})
		a.must(err)
	})
}

// Rows returns the result of a query, with the values as they are stored.
func (a *Agent) Rows(sql string) (rows [][]record.Value) {
	a.t.Helper()
	a.locked(func() {
		var err error
		_, rows, err = a.run(sql)
		a.must(err)
	})
	return rows
}
