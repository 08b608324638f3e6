//go:build integration

package process

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

var (
	kills    = flag.Int("kills", 6, "how often nodes are killed while they write")
	killSeed = flag.Uint64("kill-seed", 1, "of which nodes are killed, and when")
)

const killSchema = `
CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY, v INTEGER);
-- firebreak: owned by worker
CREATE TABLE jobs (worker TEXT NOT NULL, id TEXT NOT NULL, v INTEGER, PRIMARY KEY (worker, id));
`

// writtenRows is how many rows of each table a writer writes in turn.
const writtenRows = 20

// writer writes rising numbers through one node, a shared and an owned row at a
// time, and remembers what was acknowledged.
type writer struct {
	name string
	node regionv1.RegionServiceClient

	mu     sync.Mutex
	tried  [writtenRows]int
	acked  [writtenRows]int
	writes int // acknowledged
	last   error
}

func (w *writer) run(ctx context.Context) {
	pace := rate.NewLimiter(100, 1)
	for v := 1; pace.Wait(ctx) == nil; v++ {
		row := v % writtenRows
		w.mu.Lock()
		w.tried[row] = v
		w.mu.Unlock()
		call, cancel := context.WithTimeout(ctx, 10*time.Second)
		_, err := w.node.Exec(call, &regionv1.ExecRequest{Statements: []*regionv1.Statement{
			{Sql: fmt.Sprintf("INSERT INTO notes VALUES ('%s-%d', %d) ON CONFLICT DO UPDATE SET v = excluded.v", w.name, row, v)},
			{Sql: fmt.Sprintf("INSERT INTO jobs VALUES ('%s', '%d', %d) ON CONFLICT DO UPDATE SET v = excluded.v", w.name, row, v)},
		}}, grpc.WaitForReady(true))
		cancel()
		w.mu.Lock()
		if w.last = err; err == nil {
			w.acked[row] = v
			w.writes++
		}
		w.mu.Unlock()
	}
}

func (w *writer) written() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.writes
}

// after waits until a writer got some more acknowledgements.
func (f *fleet) after(w *writer, more int) {
	f.t.Helper()
	from := w.written()
	harness.Await(f.t, fmt.Sprintf("%s writes %d more rows", w.name, more), func() error {
		if w.written() < from+more {
			w.mu.Lock()
			defer w.mu.Unlock()
			return fmt.Errorf("%d of %d: %v", w.writes-from, more, w.last)
		}
		return nil
	})
}

// has checks that a node has what was acknowledged to the writers, or what they
// tried to write after that.
func (f *fleet) has(node string, writers []*writer) error {
	const all = "SELECT id, v FROM notes UNION ALL SELECT worker || '/' || id, v FROM jobs"
	r := f.run(append([]string{"query", all, "-o", "json", "--node", f.workers[node]}, f.as("ops")...)...)
	var a struct{ Rows [][2]any }
	if err := json.Unmarshal([]byte(r.Out), &a); err != nil || r.Code != 0 {
		return fmt.Errorf("%v", r)
	}
	got := map[any]float64{}
	for _, row := range a.Rows {
		got[row[0]], _ = row[1].(float64)
	}
	for _, w := range writers {
		for row, acked := range w.acked {
			for _, id := range []string{fmt.Sprintf("%s-%d", w.name, row), fmt.Sprintf("%s/%d", w.name, row)} {
				if v := int(got[id]); v < acked || v > w.tried[row] {
					return fmt.Errorf("row %s is %d; acknowledged was %d, tried %d", id, v, acked, w.tried[row])
				}
			}
		}
	}
	return nil
}

// One node, two or all are killed at once while they write, and go on. A long run
// has -kills 200 -timeout 1h.
func TestKilledNodesLoseNoAcknowledgedWrite(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	f.startGlobals(1)
	f.startRegion("iad", 3)
	schema := f.path("written.sql")
	if err := os.WriteFile(schema, []byte(killSchema), 0o600); err != nil {
		t.Fatal(err)
	}
	f.mustAt("iad/w1", "schema", "apply", schema)
	files := f.as("ops")
	id, err := identity.Load(identity.Files{Cert: files[1], Key: files[3], CA: files[5]})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var wg sync.WaitGroup
	var writers []*writer
	nodes := slices.Sorted(maps.Keys(f.workers))
	for _, node := range nodes {
		conn, err := rpc.Dial(f.workers[node], id, identity.InRegion("acme", "iad", identity.Node, identity.Gateway))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		w := &writer{name: strings.TrimPrefix(node, "iad/"), node: regionv1.NewRegionServiceClient(conn)}
		writers = append(writers, w)
		wg.Go(func() { w.run(ctx) })
	}

	random := rand.New(rand.NewPCG(*killSeed, 0))
	for range *kills {
		random.Shuffle(len(writers), func(i, j int) { writers[i], writers[j] = writers[j], writers[i] })
		down := writers[:1+random.IntN(len(writers))]
		f.after(down[0], 1+random.IntN(40))
		for _, w := range down {
			f.each("iad-"+w.name, (*process).KillAll)
		}
		for _, w := range down {
			f.each("iad-"+w.name, (*process).start)
		}
	}
	for _, w := range writers {
		f.after(w, 1)
	}
	stop()
	wg.Wait()
	for _, node := range nodes {
		f.step(node+" has all that was acknowledged", func() error { return f.has(node, writers) })
	}
	f.step("all nodes are equal", f.equal)
}
