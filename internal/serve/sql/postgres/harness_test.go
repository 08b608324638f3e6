package postgres_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqladvice"
)

const tables = `
CREATE TABLE things (id TEXT NOT NULL PRIMARY KEY, n INTEGER CHECK (n <> 13), r REAL, b BLOB, ok BOOLEAN, doc TEXT, x);
CREATE TABLE vms (id INTEGER NOT NULL PRIMARY KEY, n BIGINT, r DOUBLE PRECISION, ok BOOLEAN, name TEXT, digits TEXT, meta TEXT, b BLOB, at TIMESTAMP, day DATE);
CREATE TABLE docs (id UUID NOT NULL, part INTEGER NOT NULL, body JSONB, price NUMERIC, at TIMESTAMP, PRIMARY KEY (id, part));
CREATE INDEX docs_at ON docs (at);
-- firebreak: owned by worker
CREATE TABLE mine (worker TEXT NOT NULL, id TEXT NOT NULL, PRIMARY KEY (worker, id));
`

// endless is a query that only a limit or a cancel request ends.
const endless = "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c) SELECT count(*) FROM c"

// openDB opens a database. Its write limit is a minute unless given, so that a busy host fails no test.
func openDB(t testing.TB, writeLimit time.Duration) *sqlite.DB {
	t.Helper()
	defined, err := sqlfile.ParseSQL(tables)
	if err != nil {
		t.Fatal(err)
	}
	db, err := sqlite.Open(t.Context(), sqlite.Config{
		Path: filepath.Join(t.TempDir(), "node.db"), Fleet: "acme", Cluster: "region/iad", Node: "w1", Tables: defined, Review: sqladvice.Review,
		Durability: sqlite.OS, Limits: sqlite.Limits{Exec: cmp.Or(writeLimit, time.Minute)},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return db
}

func nodeOf(db *sqlite.DB) postgres.Config {
	live := func() coverage.Part { return coverage.Part{State: coverage.Live} }
	return postgres.Config{Reader: postgres.Node{DB: db, Coverage: live}, Writer: db}
}

// port is a running server.
type port struct {
	t    testing.TB
	addr string
	stop func()

	router bool
}

func serve(t testing.TB, cfg postgres.Config) port {
	t.Helper()
	cfg.Name, cfg.Listen, cfg.Dir = "postgres", "127.0.0.1:0", cmp.Or(cfg.Dir, t.TempDir())
	server, err := postgres.Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		if err := server.Run(ctx); err != nil {
			t.Error(err)
		}
	})
	stop := func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	return port{t, server.Addr(), stop, cfg.Router}
}

func serveNode(t testing.TB) port { return serve(t, nodeOf(openDB(t, 0))) }

// client is a connection whose methods fail the test.
type client struct {
	*pgx.Conn
	t        testing.TB
	warnings []string
}

// dial connects with these parameters of a URL.
func (p port) dial(parameters string) (*client, error) {
	database := "fleet"
	if p.router {
		database = "regions"
	}
	cfg, err := pgx.ParseConfig("postgres://me@" + p.addr + "/" + database + "?statement_timeout=1min&" + parameters)
	if err != nil {
		return nil, err
	}
	c := &client{t: p.t}
	cfg.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { c.warnings = append(c.warnings, n.Message) }
	if c.Conn, err = pgx.ConnectConfig(p.t.Context(), cfg); err == nil {
		p.t.Cleanup(func() { c.Close(context.Background()) })
	}
	return c, err
}

func (p port) connect(parameters ...string) *client {
	p.t.Helper()
	c, err := p.dial(strings.Join(parameters, "&"))
	if err != nil {
		p.t.Fatal(err)
	}
	return c
}

// run runs a statement, and returns its tag.
func (c *client) run(sql string, args ...any) string {
	c.t.Helper()
	tag, err := c.Exec(c.t.Context(), sql, args...)
	if err != nil {
		c.t.Fatalf("%.200s: %v", sql, err)
	}
	return tag.String()
}

// rows returns a result as lists of Go values, such as [a 1] [b <nil>].
func (c *client) rows(sql string, args ...any) (string, error) {
	rows, _ := c.Query(c.t.Context(), sql, args...) // CollectRows returns the error
	lines, err := pgx.CollectRows(rows, func(row pgx.CollectableRow) (string, error) {
		values, err := row.Values()
		return fmt.Sprint(values), err
	})
	return strings.Join(lines, " "), err
}

func (c *client) want(want, sql string, args ...any) {
	c.t.Helper()
	if got, err := c.rows(sql, args...); err != nil || got != want {
		c.t.Errorf("%.200s\n got %s, %v\nwant %s", sql, got, err, want)
	}
}

// fails checks that a statement fails with an SQLSTATE.
func (c *client) fails(code, sql string, args ...any) *pgconn.PgError {
	c.t.Helper()
	_, err := c.rows(sql, args...)
	return wantCode(c.t, code, err)
}

func wantCode(t testing.TB, code string, err error) *pgconn.PgError {
	t.Helper()
	e, ok := errors.AsType[*pgconn.PgError](err)
	if !ok || e.Code != code {
		t.Fatalf("error is %v, want SQLSTATE %s", err, code)
	}
	return e
}

// The ways in which pgx runs a statement.
const (
	prepared = "default_query_exec_mode=cache_statement" // describes the statement; values are binary
	untyped  = "default_query_exec_mode=exec"            // parameters are texts without a type
	simple   = "default_query_exec_mode=simple_protocol" // parameters are strings in the statement
)

func inEachMode(t *testing.T, test func(*testing.T, *client)) {
	for _, mode := range []string{prepared, untyped, simple} {
		t.Run(mode[strings.Index(mode, "=")+1:], func(t *testing.T) { test(t, serveNode(t).connect(mode)) })
	}
}
