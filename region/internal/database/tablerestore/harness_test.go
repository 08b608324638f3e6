package tablerestore_test

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/superfly/ltx"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/chain"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/storage"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/database/tablerestore"
)

var noon = time.Date(2026, 11, 25, 12, 0, 0, 0, time.UTC)

// node is a database with a storage for its checkpoints.
type node struct {
	*sqlite.DB
	t   *testing.T
	cfg tablerestore.Config

	clock atomic.Int64       // of the database, in Unix milliseconds
	start record.Incarnation // whose folder has the last checkpoint

	beforeWrite func() error // called before each transaction of a restore; may be nil
	written     int          // statements that restores have committed
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newNode(t *testing.T, name record.Node, cluster, definitions string) *node {
	t.Helper()
	n := &node{t: t, cfg: tablerestore.Config{
		Fleet: "acme", Cluster: cluster, Node: name, Path: filepath.Join(t.TempDir(), "node.db"), Storage: t.TempDir(),
		CatchUp: func(context.Context) error { return nil }, Checkpointed: allCheckpointed, DataLost: func() bool { return false },
	}}
	n.cfg.DB = n
	n.setClock(noon.Add(24 * time.Hour))
	var err error
	n.DB, err = sqlite.Open(t.Context(), sqlite.Config{
		Path: n.cfg.Path, Fleet: "acme", Cluster: cluster, Node: name, Tables: parse(t, definitions), Durability: sqlite.OS,
		Limits: sqlite.Limits{Exec: time.Minute, Time: time.Minute},
		Now:    func() time.Time { return time.UnixMilli(n.clock.Load()) },
	})
	check(t, err)
	t.Cleanup(func() { check(t, n.Close()) })
	return n
}

func allCheckpointed() time.Time { return time.Now().Add(time.Hour) }

func (n *node) setClock(now time.Time) { n.clock.Store(now.UnixMilli()) }

// Incarnation implements tablerestore.Database.
func (n *node) Incarnation() record.Incarnation { return n.start }

func parse(t *testing.T, definitions string) []schema.Table {
	t.Helper()
	tables, err := sqlfile.ParseSQL(definitions)
	check(t, err)
	return tables
}

// Exec implements tablerestore.Database.
func (n *node) Exec(ctx context.Context, r sqlite.Request) ([]sqlite.Affected, store.Commit, error) {
	if n.beforeWrite != nil {
		if err := n.beforeWrite(); err != nil {
			return nil, store.Commit{}, err
		}
	}
	affected, commit, err := n.DB.Exec(ctx, r)
	n.written += len(affected)
	return affected, commit, err
}

func (n *node) exec(statements ...string) {
	n.t.Helper()
	for _, sql := range statements {
		_, _, err := n.DB.Exec(n.t.Context(), sqlite.Request{Statements: []sqlite.Statement{{SQL: sql}}})
		check(n.t, err)
	}
}

// rows returns the result of a query as SQL literals.
func (n *node) rows(sql string) string {
	n.t.Helper()
	var rows []string
	_, err := n.Query(n.t.Context(), sqlite.Query{SQL: sql}, func(_ []string, r store.Row) error {
		var values []string
		for _, v := range r {
			values = append(values, schema.Literal(v))
		}
		if len(r) > 0 { // the first call has only the columns
			rows = append(rows, strings.Join(values, ","))
		}
		return nil
	})
	check(n.t, err)
	return strings.Join(rows, " ")
}

func (n *node) want(sql, rows string) {
	n.t.Helper()
	if got := n.rows(sql); got != rows {
		n.t.Errorf("%s: got %.300s, want %.300s", sql, got, rows)
	}
}

// checkpoint writes the database into a storage, as a chain that begins at a time and ends an hour later.
func (n *node) checkpoint(dir string, at time.Time) {
	n.t.Helper()
	n.start = record.Incarnation{Node: n.cfg.Node, Boot: uint64(at.Unix())}
	n.extend(dir, 1, at)
}

// extend adds the database to the last chain, as a file with all transactions up to one.
func (n *node) extend(dir string, to ltx.TXID, at time.Time) {
	n.t.Helper()
	copied := filepath.Join(n.t.TempDir(), "copy.db")
	check(n.t, sqlite.Copy(n.t.Context(), n.cfg.Path, copied))
	pages, err := os.ReadFile(copied)
	check(n.t, err)
	const size = 4096
	spec := ltx.FileSpec{Header: ltx.Header{
		Version: ltx.Version, Flags: ltx.HeaderFlagNoChecksum, PageSize: size, Commit: uint32(len(pages) / size),
		MinTXID: 1, MaxTXID: to, Timestamp: at.UnixMilli(),
	}}
	for i := 0; i < len(pages); i += size {
		spec.Pages = append(spec.Pages, ltx.PageSpec{Header: ltx.PageHeader{Pgno: uint32(i/size + 1)}, Data: pages[i : i+size]})
	}
	var b bytes.Buffer
	_, err = spec.WriteTo(&b)
	folder := chain.Folder(n.start)
	file := filepath.Join(dir, folder, chain.Name{From: 1, To: to, At: at, Size: int64(b.Len())}.String())
	check(n.t, errors.Join(err, os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, b.Bytes(), 0o600)))
	in, err := storage.OpenText(dir)
	check(n.t, err)
	check(n.t, chain.WriteComplete(n.t.Context(), in, folder, chain.Complete{Transaction: uint64(to), At: at.Add(time.Hour)}))
}

// request asks for tables as of a minute after noon.
func request(write, deleteNewer bool, tables ...string) *regionv1.RestoreTablesRequest {
	return &regionv1.RestoreTablesRequest{Tables: tables, AtUnixMs: noon.Add(time.Minute).UnixMilli(), Write: write, DeleteNewer: deleteNewer}
}

// try carries out a request, and checks that it leaves no file.
func (n *node) try(req *regionv1.RestoreTablesRequest) (*regionv1.RestoreTablesResponse, error) {
	n.t.Helper()
	r, err := tablerestore.Open(n.cfg)
	check(n.t, err)
	answer, err := r.Restore(n.t.Context(), req)
	if left, _ := filepath.Glob(filepath.Join(filepath.Dir(n.cfg.Path), "compared*")); len(left) > 0 {
		n.t.Errorf("files are left: %v", left)
	}
	return answer, err
}

// restore carries out a request for one table.
func (n *node) restore(req *regionv1.RestoreTablesRequest) *regionv1.RestoredTable {
	n.t.Helper()
	answer, err := n.try(req)
	check(n.t, err)
	return answer.GetTables()[0]
}
