//go:build idle

package pgclients

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/prometheus/procfs"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

const (
	bulkRows  = 100_000
	selectAll = "SELECT id, app, n, doc FROM bulk"
)

// way reads all rows of bulk, and returns their number.
type way struct {
	name string
	read func() int
}

// docs/performance.md has the figures of this test.
func TestSpeedBesideGRPC(t *testing.T) {
	w := start(t)
	writer := connect(t, w.withToken(w.tlsNode))
	for first := 0; first < bulkRows; first += 1000 {
		// Two numbers of 8 bytes, and texts of 8 and 176.
		_, err := writer.Exec(t.Context(), fmt.Sprintf(`WITH RECURSIVE up(n) AS (SELECT %d UNION ALL SELECT n + 1 FROM up LIMIT 1000)
			INSERT INTO bulk SELECT n, printf('app-%%04d', n %% 1000), (random() * 9e18)::bigint, hex(randomblob(88)) FROM up`, first))
		harness.Check(t, err)
	}
	harness.Check(t, w.Stop(t.Context(), w.tlsNode)) // the writes have left it with a large heap
	harness.Check(t, w.Start(t.Context(), w.tlsNode))
	harness.Check(t, w.WaitReady(t.Context(), w.tlsNode))
	compare(t, w, w.tlsNode, "", func() int {
		stream, err := w.Region(w.tlsNode).Query(t.Context(), &regionv1.QueryRequest{Sql: selectAll})
		harness.Check(t, err)
		return count(t, stream.Recv)
	})
	compare(t, w, w.tlsRouter, "&options=-c%20firebreak.regions%3Dams", func() int {
		req := &routerv1.QueryRequest{Sql: selectAll, Where: &routerv1.QueryRequest_Region{Region: "ams"}}
		stream, err := w.Router(w.tlsRouter).Query(t.Context(), req)
		harness.Check(t, err)
		return count(t, stream.Recv)
	})
}

// compare lets gRPC and both formats of the port take turns at one process.
func compare(t *testing.T, w *world, at devfleet.Node, options string, overGRPC func() int) {
	const rounds = 11
	conn := connect(t, w.withCertificate(at, "me")+options)
	ways := []way{
		{"gRPC", overGRPC},
		{"port, binary", func() int { return scan(t, conn, pgx.QueryExecModeCacheStatement) }},
		{"port, text", func() int { return scan(t, conn, pgx.QueryExecModeSimpleProtocol) }},
	}
	// A process keeps memory that it has used. So the port runs before gRPC has run at all.
	t.Logf("%v: %d MiB at rest", at, peakMemory(t, w.PID(at), func() {}))
	for _, way := range slices.Backward(ways) {
		t.Logf("%v, %s: peak of %d MiB", at, way.name, peakMemory(t, w.PID(at), func() { way.read(); way.read() }))
	}
	took := make([][]time.Duration, len(ways))
	for range rounds {
		for i, way := range ways {
			begun := time.Now()
			if n := way.read(); n != bulkRows {
				t.Fatalf("%s: %d rows", way.name, n)
			}
			took[i] = append(took[i], time.Since(begun).Round(time.Millisecond))
		}
	}
	for i, way := range ways {
		slices.Sort(took[i])
		median := took[i][rounds/2]
		t.Logf("%v, %s: median %v, %.2f × gRPC; fastest %v", at, way.name, median, float64(median)/float64(took[0][rounds/2]), took[i][0])
	}
}

// scan decodes every value, as the gRPC client does.
func scan(t *testing.T, conn *pgx.Conn, mode pgx.QueryExecMode) int {
	var region, app, doc string
	var id, n int64
	rows, err := conn.Query(t.Context(), selectAll, mode)
	harness.Check(t, err)
	values := []any{&region, &id, &app, &n, &doc}
	tag, err := pgx.ForEachRow(rows, values[len(values)-len(rows.FieldDescriptions()):], func() error { return nil })
	harness.Check(t, err)
	return int(tag.RowsAffected())
}

// count receives all rows of a gRPC stream.
func count[M interface{ GetRows() []*clusterv1.Row }](t *testing.T, receive func() (M, error)) (n int) {
	for {
		m, err := receive()
		if errors.Is(err, io.EOF) {
			return n
		}
		harness.Check(t, err)
		n += len(m.GetRows())
	}
}

// peakMemory returns the most resident memory of a process while f runs, in MiB.
func peakMemory(t *testing.T, pid int, f func()) int {
	harness.Check(t, os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0)) // resets the peak
	f()
	p, err := procfs.NewProc(pid)
	harness.Check(t, err)
	status, err := p.NewStatus()
	harness.Check(t, err)
	return int(status.VmHWM >> 20)
}
