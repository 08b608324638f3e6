package region_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/actor"
)

// post sends JSON to a path below /v1.
func (n *node) post(path, body string) (int, string) {
	n.t.Helper()
	res, err := http.Post("http://"+n.addr.HTTP+"/v1/"+path, "application/json", strings.NewReader(body))
	if err != nil {
		n.t.Fatal(err)
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil {
		n.t.Fatal(err)
	}
	return res.StatusCode, string(text)
}

// transact runs a transaction and returns the value for ?after= of readers.
func (n *node) transact(body string) (after string) {
	n.t.Helper()
	status, text := n.post("transactions", body)
	var a struct {
		Version uint64 `json:"version"`
		Actor   string `json:"actor_id"`
	}
	if err := json.Unmarshal([]byte(text), &a); err != nil || status != http.StatusOK || a.Version == 0 {
		n.t.Fatalf("%s: %d %s", body, status, text)
	}
	return fmt.Sprintf("%s:%d", a.Actor, a.Version)
}

// newClusterWith starts nodes with schema files and waits until they are connected.
func newClusterWith(t *testing.T, sql string, names ...string) *cluster {
	t.Helper()
	c := newCluster(t)
	c.schema = t.TempDir()
	if err := os.WriteFile(filepath.Join(c.schema, "users.sql"), []byte(sql), 0o600); err != nil {
		t.Fatal(err)
	}
	for i, name := range names {
		if n := c.start(name); i == 0 {
			c.seeds = []string{n.addr.Gossip}
		}
	}
	c.together()
	return c
}

// documentSQL stores a JSON document in each row and reads it through generated
// columns, as users of Corrosion do.
const documentSQL = `
CREATE TABLE containers (
	id   TEXT NOT NULL PRIMARY KEY,
	host TEXT NOT NULL DEFAULT '',
	doc  TEXT NOT NULL DEFAULT '{}' CHECK (json_valid(doc)),
	name TEXT AS (json_extract(doc, '$.name')),
	seen TIMESTAMP
);
CREATE INDEX containers_name ON containers (name);
`

// The tables have generated columns, CHECKs and indexes on both. Each read waits for
// the write before it.
func TestDocumentsWithComputedColumnsOnThreeNodes(t *testing.T) {
	t.Parallel()
	c := newClusterWith(t, documentSQL, "w1", "w2", "w3")
	at := c.nodes["w1"].transact(`[["INSERT INTO containers (id, host, doc, seen) VALUES (?, ?, ?, ?), ('c2', 'h', '{}', 1706842979630)", ["c1", "h", {"name": "first", "n": 9007199254740993}, "2026-03-01 10:00:00"]]]`)
	for _, name := range []string{"w2", "w3"} {
		n := c.nodes[name]
		_, text := n.post("queries?after="+at+"&after_timeout=60", `"SELECT id, name, json_extract(doc, '$.n'), seen FROM containers ORDER BY id"`)
		for _, want := range []string{`["c1","first",9007199254740993,"2026-03-01 10:00:00"]`, `["c2",null,null,1706842979630]`, `{"eoq"`} {
			if !strings.Contains(text, want) {
				t.Errorf("%s: no %s in\n%s", name, want, text)
			}
		}
		if _, text := n.post("queries", `"EXPLAIN QUERY PLAN SELECT id FROM containers WHERE name = 'first'"`); !strings.Contains(text, "containers_name") {
			t.Errorf("%s does not use the index on a computed column: %s", name, text)
		}
		if status, text := n.post("queries", `"SELECT * FROM crsql_changes"`); status != http.StatusBadRequest || !strings.Contains(text, "?after=") {
			t.Errorf("%s: private tables: %d %s", name, status, text)
		}
	}
	status, text := c.nodes["w1"].post("transactions", `["INSERT INTO containers (id) VALUES ('c3')", "INSERT INTO containers (id, doc) VALUES ('c4', '{')"]`)
	if status != http.StatusInternalServerError || strings.Count(text, `"error"`) != 1 || !strings.Contains(text, `"version":null`) {
		t.Errorf("a document that is none: %d %s", status, text)
	}
	at = c.nodes["w2"].transact(`["DELETE FROM containers WHERE id = 'c2'"]`)
	for _, n := range c.nodes {
		if _, text := n.post("queries?after="+at+"&after_timeout=60", `"SELECT count(*), max(id) FROM containers"`); !strings.Contains(text, `[1,"c1"]`) {
			t.Errorf("%s: %s", n.name, text)
		}
	}
}

// A read barrier for a write that never arrives fails after its timeout, also if no
// node knows the writer.
func TestReadBarrierEnds(t *testing.T) {
	t.Parallel()
	c := newClusterWith(t, documentSQL, "w1", "w2")
	own, _, _ := strings.Cut(c.nodes["w1"].transact(`["INSERT INTO containers (id) VALUES ('c1')"]`), ":")
	later := actor.Of(record.Incarnation{Node: "w1", Boot: 1 << 39}).String() // a later start of w1 might begin at any moment
	for after, want := range map[string]int{own + ":99": 504, later + ":1": 504, "00000000000040008000000000000000:1": 404, own: 400, "x:1": 400} {
		if status, text := c.nodes["w2"].post("queries?after_timeout=0.2&after="+after, `"SELECT 1"`); status != want {
			t.Errorf("after %s: %d %s", after, status, text)
		}
	}
}

// A reader can wait for a write of a start that it does not know yet. Writes of earlier
// starts stay known.
func TestReadBarrierOverRestarts(t *testing.T) {
	t.Parallel()
	c := newClusterWith(t, documentSQL, "w1", "w2")
	var writes []string
	for i := range 3 {
		if i > 0 {
			c.nodes["w1"].stop()
			c.start("w1")
		}
		writes = append(writes, c.nodes["w1"].transact(fmt.Sprintf(`["INSERT INTO containers (id) VALUES ('c%d')"]`, i)))
		for _, at := range writes {
			if code, text := c.nodes["w2"].post("queries?after_timeout=60&after="+at, `"SELECT 1"`); code != http.StatusOK {
				t.Errorf("start %d, after %s: %d %s", i, at, code, text)
			}
		}
	}
	res, err := c.nodes["w2"].daemon.Wait(minute(t), &regionv1.WaitRequest{Writes: writes, Scope: regionv1.WaitScope_WAIT_SCOPE_REGION, TimeoutMs: 60_000})
	if err != nil || !res.GetReached() {
		t.Errorf("wait for %v: %v %v", writes, res, err)
	}
	late := actor.Write{Actor: actor.Of(record.Incarnation{Node: "w1", Boot: 1 << 39}), Version: 1}.String()
	if res, err = c.nodes["w2"].daemon.Wait(t.Context(), &regionv1.WaitRequest{Writes: []string{late}, TimeoutMs: 50}); err != nil || res.GetReached() || len(res.GetLacks()) != 1 {
		t.Errorf("wait for a start that never was: %v %v", res, err)
	}
	_, err = c.nodes["w2"].daemon.Wait(t.Context(), &regionv1.WaitRequest{Writes: []string{"00000000000040008000000000000000:1"}})
	if status.Code(err) != codes.NotFound {
		t.Errorf("wait for a node that never was: %v", err)
	}
}
