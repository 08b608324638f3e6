//go:build integration

package run_test

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/testkit/external/s3test"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

var copyKills = flag.Uint64("copy-kills", 1, "seed of when a node and its checkpoint child are killed")

// notes writes numbered rows through a socket, 200 per second, even while the
// node restarts.
type notes struct {
	mu    sync.Mutex
	acked []time.Time // time of each acknowledgement; index 0 is row 1
}

func (w *notes) run(ctx context.Context, t *testing.T, socket string) {
	conn, err := rpc.DialSocket(socket)
	if err != nil {
		t.Error(err)
		return
	}
	defer conn.Close()
	node, pace := regionv1.NewRegionServiceClient(conn), rate.NewLimiter(200, 1)
	for n := 1; pace.Wait(ctx) == nil; {
		call, cancel := context.WithTimeout(ctx, 10*time.Second)
		_, err := node.Exec(call, &regionv1.ExecRequest{Statements: []*regionv1.Statement{{
			Sql: fmt.Sprintf("INSERT INTO notes VALUES (%d, hex(randomblob(100))) ON CONFLICT DO NOTHING", n),
		}}}, grpc.WaitForReady(true))
		cancel()
		if err == nil { // after an error the row may have been written, so write it again
			w.mu.Lock()
			w.acked = append(w.acked, time.Now())
			w.mu.Unlock()
			n++
		}
	}
}

// before returns how many rows were acknowledged before a time.
func (w *notes) before(at time.Time) (n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for n < len(w.acked) && w.acked[n].Before(at) {
		n++
	}
	return n
}

// complete returns the time up to which everything is copied, according to
// status.
func (n *nodeProcess) complete() time.Time {
	out, _ := n.call("status")
	var s struct {
		Nodes []struct {
			Checkpoints struct {
				Complete int64 `json:"complete_unix_ms"`
			}
		}
	}
	if json.Unmarshal([]byte(out), &s) != nil || len(s.Nodes) != 1 {
		return time.Time{}
	}
	return time.UnixMilli(s.Nodes[0].Checkpoints.Complete)
}

// child returns the process id of the child that makes copies.
func (n *nodeProcess) child() int {
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", n.cmd.Process.Pid))
	if err != nil || len(threads) == 0 {
		need.Missing(n.t, "a kernel that lists a process's children: %v", err)
	}
	for _, path := range threads {
		b, _ := os.ReadFile(path) // the thread may have ended
		if pid, err := strconv.Atoi(strings.TrimSpace(string(b))); err == nil {
			return pid
		}
	}
	n.t.Fatal("the node has no child")
	return 0
}

// A node copies to object storage while it handles 200 writes per second. The
// test kills the node and its child at random times. Restores of the latest
// copy and of an earlier time return exactly the rows that existed then.
func TestKillsCostCopiesInObjectStorageNothing(t *testing.T) {
	h, server := newHost(t), s3test.Start(t)
	file, data, socket := h.region("w1", fmt.Sprintf("[checkpoint]\ndir = %q\n", server.Address))
	withSchema(h, file, "CREATE TABLE notes (id INTEGER NOT NULL PRIMARY KEY, v TEXT);")
	n := startNode(t, file, socket)
	n.eventually("the node takes a machine", func() bool { return n.publish("m1") })

	w := &notes{}
	ctx, enough := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	writing.Go(func() { w.run(ctx, t, socket) })
	defer writing.Wait()
	defer enough()
	copied := func() (upTo time.Time) {
		t.Helper()
		now := time.Now()
		n.eventually("everything is copied", func() bool { return n.complete().After(now) })
		return now
	}
	chance := rand.New(rand.NewPCG(*copyKills, 0))
	for _, whom := range []string{"child", "node", "child"} {
		copied()
		until := w.before(time.Now()) + chance.IntN(100)
		n.eventually("some more rows", func() bool { return w.before(time.Now()) >= until })
		pid := n.cmd.Process.Pid
		if whom == "child" {
			pid = n.child()
		}
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
			t.Fatalf("kill the %s, process %d: %v", whom, pid, err)
		}
		if whom == "node" {
			<-n.ended
			n = startNode(t, file, socket)
		}
	}
	surely := copied()
	moment := time.Now()
	copied()
	enough()
	writing.Wait()
	all := n.rows(t)
	n.stop()

	back := func(at string) []string {
		t.Helper()
		if err := os.RemoveAll(data); err != nil {
			t.Fatal(err)
		}
		if err := os.Mkdir(data, 0o700); err != nil {
			t.Fatal(err)
		}
		var out bytes.Buffer
		args := []string{"checkpoint", "restore", "--dir", server.Address, "--node", "w1", "--to", filepath.Join(data, "node.db")}
		if at != "" {
			args = append(args, "--at", at)
		}
		if code := firebreak(t.Context(), strings.NewReader(""), &out, &out, args...); code != 0 {
			t.Fatalf("restore: exit code %d: %s", code, &out)
		}
		n := startNode(t, file, socket)
		defer n.stop()
		n.eventually("the node answers", func() bool { _, code := n.call("status"); return code == 0 })
		return n.rows(t)
	}
	if got := back(""); !slices.Equal(got, all) || len(all) < len(w.acked) {
		t.Errorf("%d rows came back of %d, and %d were acknowledged", len(got), len(all), len(w.acked))
	}
	got := back(moment.UTC().Format(time.RFC3339Nano))
	if least, most := w.before(surely), w.before(moment)+1; len(got) < least || len(got) > most || !slices.Equal(got, all[:len(got)]) {
		t.Errorf("%d rows came back of a moment that had %d to %d", len(got), least, most)
	}
}

// rows returns the rows by number. The numbers must start at 1 and have no
// gaps.
func (n *nodeProcess) rows(t *testing.T) (out []string) {
	t.Helper()
	conn, err := rpc.DialSocket(n.socket)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	stream, err := regionv1.NewRegionServiceClient(conn).Query(t.Context(), &regionv1.QueryRequest{Sql: "SELECT id, v FROM notes ORDER BY id"})
	for err == nil {
		var page *regionv1.QueryResponse
		if page, err = stream.Recv(); err == nil {
			for _, row := range page.GetRows() {
				out = append(out, string(row.GetValues()[1].GetText()))
				if id := row.GetValues()[0].GetInteger(); id != int64(len(out)) {
					t.Fatalf("row %d follows %d others", id, len(out)-1)
				}
			}
			if page.GetEnd() != nil {
				return out
			}
		}
	}
	t.Fatal(err)
	return nil
}
