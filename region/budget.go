package region

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/engine/store/throttle"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/region/table"
)

// These limits apply to the records of one writer. They admit the full list of a worker
// at once, and far more in the long run than a region is built for. See
// docs/reference/replication.md.
const (
	writerRate  = 5_000   // records per second
	writerBurst = 200_000 // records
)

// budget returns the limits for this node's writes.
func (n *Node) budget() (sqlite.Budget, error) {
	packing, err := replication.NewPacking(table.Dictionaries()...) // its own, so that no write waits for a push
	return sqlite.Budget{
		Rate: writerRate, Burst: writerBurst,
		Rewrites: throttle.Config{
			Mbit: n.cfg.RewriteMbit,
			Size: func(c record.Changeset) int { return len(packing.Push(replication.NewPush(c))) },
			Peers: func() int {
				if n.runner == nil { // a node without seeds writes its schema while it opens
					return 0
				}
				return n.runner.Peers()
			},
		},
		Client: func(ctx context.Context) string {
			return cmp.Or(throttle.Client(ctx), rpc.DescribeCaller(ctx), "the node itself")
		},
	}, err
}

// withHTTPClient names the client of each request, for the alarm about delayed writes.
func withHTTPClient(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		next.ServeHTTP(w, r.WithContext(throttle.WithClient(r.Context(), func() string {
			return fmt.Sprintf("the HTTP client %.60q at %s, which calls %.60s", r.UserAgent(), r.RemoteAddr, r.URL.EscapedPath())
		})))
	})
}

// stormAlarms returns the alarm about a client whose writes keep being delayed.
func (n *Node) stormAlarms() (out alarm.Findings) {
	if write, ok := n.db.Storm(throttle.StormAfter - n.cfg.AlarmsEarlier); ok {
		key := "(hidden)" // edges and local users read alarms, but not users' tables
		if strings.HasPrefix(write.Table, "fleet_") {
			key = fmt.Sprintf("%.120s", fmt.Sprint(write.Key))
		}
		out.Raise(alarm.WritesDelayed, alarm.Args{
			"table": write.Table, "key": key, "client": write.Client,
			"mbit": strconv.Itoa(n.cfg.RewriteMbit), "rows": strconv.Itoa(writerRate),
		})
	}
	return out
}
