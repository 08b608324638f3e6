package region_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"
	"google.golang.org/grpc/metadata"

	"github.com/firebreak-dev/firebreak/internal/engine/store/throttle"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// retrySQL rewrites 400 KB, which take 10 s at 1 Mbit/s.
const retrySQL = "UPDATE jobs SET body = randomblob(10000)"

// retryOf returns machines that take 10 s at 1 Mbit/s.
func retryOf() *regionv1.PublishRequest {
	req := &regionv1.PublishRequest{}
	for i := range 50 {
		noise := make([]byte, 8000)
		rand.Read(noise)
		m := mach(fmt.Sprint("m", i), "web")
		m.Metadata = fmt.Sprintf(`{"error":"%x"}`, noise)
		req.Machines = append(req.Machines, m)
	}
	return req
}

// limitedNode starts a node that has three peers, and raises the alarm at its first delay.
func limitedNode(t *testing.T, mbit int) *node {
	c := newCluster(t, "w1", "w3", "w4")
	cfg := c.config("w2")
	cfg.RewriteMbit = mbit
	cfg.AlarmsEarlier = throttle.StormAfter
	cfg.Postgres.Listen = c.host + ":0"
	n := c.startWith("w2", cfg)
	c.together()
	files := schemaFile("CREATE TABLE jobs (id TEXT NOT NULL PRIMARY KEY, body BLOB)")
	if _, err := n.daemon.ApplySchema(minute(t), &regionv1.ApplySchemaRequest{Files: files}); err != nil {
		t.Fatal(err)
	}
	const load = "WITH RECURSIVE n(i) AS (SELECT 1 UNION SELECT i + 1 FROM n WHERE i < 40) INSERT INTO jobs (id) SELECT 'j' || i FROM n"
	eventually(t, "the rows are loaded", func() bool {
		_, err := n.daemon.Exec(minute(t), &regionv1.ExecRequest{Statements: []*regionv1.Statement{{Sql: load}}})
		return err == nil
	})
	return n
}

func TestTheAlarmNamesALoopWhileMachinesStillFailAndEnd(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		row, client string
		retry       func(context.Context, *node)
	}{
		"socket": {`fleet_machines, such as the row ["w2" "m0"]`, fmt.Sprint("process ", os.Getpid()), func(ctx context.Context, n *node) {
			_, _ = n.daemon.Publish(ctx, retryOf())
		}},
		"HTTP": {`jobs, such as the row (hidden)`, `HTTP client "billing/2"`, func(ctx context.Context, n *node) {
			req, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+n.addr.HTTP+"/v1/transactions", strings.NewReader(`["`+retrySQL+`"]`))
			req.Header = http.Header{"User-Agent": {"billing/2"}, "Content-Type": {"application/json"}}
			if resp, err := http.DefaultClient.Do(req); err == nil {
				resp.Body.Close()
			}
		}},
		"PostgreSQL": {`jobs, such as the row (hidden)`, `application "billing"`, func(ctx context.Context, n *node) {
			if conn, err := pgx.Connect(ctx, "postgres://ann@"+n.addr.Postgres+"/firebreak?sslmode=disable&application_name=billing"); err == nil {
				_, _ = conn.Exec(ctx, retrySQL)
				conn.Close(ctx)
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			n := limitedNode(t, 1)
			n.publish(mach("other", "web"))
			ctx, stop := context.WithCancel(t.Context())
			var loop sync.WaitGroup
			defer loop.Wait()
			defer stop()
			loop.Go(func() {
				for ctx.Err() == nil {
					c.retry(ctx, n)
				}
			})
			eventually(t, "the alarm names the row and the client", func() bool {
				alarms := strings.Join(n.status().GetAlarms(), "\n")
				return strings.Contains(alarms, c.row) && strings.Contains(alarms, c.client)
			})
			failed := []*regionv1.Health{{Id: "other", Status: regionv1.HealthStatus_HEALTH_STATUS_FAILING}}
			health, err := n.daemon.SetHealth(minute(t), &regionv1.SetHealthRequest{Health: failed})
			for _, w := range []*regionv1.Written{health.GetWritten(), n.withdraw("other").GetWritten()} {
				if err != nil || w.GetChanged() == 0 || w.GetDelayedMs() > 0 {
					t.Errorf("%v, %v: want a change without delay", w, err)
				}
			}
		})
	}
}

func TestAHigherLimitOrTheDaemonsHeaderLetsRewritesPass(t *testing.T) {
	t.Parallel()
	for mbit, header := range map[int]metadata.MD{100_000: {}, 1: metadata.Pairs(fleet.PacedHeader, "true")} {
		n := limitedNode(t, mbit)
		for range 4 {
			resp, err := n.daemon.Publish(metadata.NewOutgoingContext(minute(t), header), retryOf())
			if err != nil || resp.GetWritten().GetDelayedMs() > 0 {
				t.Errorf("%d Mbit/s, header %v: %v, %v", mbit, header, resp, err)
			}
		}
	}
}
