//go:build idle

package corrosion_test

import (
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

func cpuTime(t *testing.T) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		t.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// The figures of docs/guides/from-corrosion.md. Mock, follower and node share the process.
func TestSpeedOfFollow(t *testing.T) {
	m := startMove(t, corrosionSchema)
	m.agent.Exec(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 100000)
		INSERT INTO hosts SELECT hex(randomblob(7)), 'iad', json_object('label', hex(randomblob(70))), i FROM n`)
	for _, what := range []string{"copy", "sweep without differences"} {
		began, used := time.Now(), cpuTime(t)
		m.once().ends(0)
		t.Logf("%s: %v, with %v of CPU time", what, time.Since(began), cpuTime(t)-used)
	}
	m.follow().says("100000 rows")
	lags := make([]time.Duration, 200)
	for i := range lags {
		began := time.Now()
		m.agent.Exec("INSERT INTO hosts (id, seen) VALUES ('probe', ?) ON CONFLICT DO UPDATE SET seen = excluded.seen", record.Of(i))
		for m.node.Rows("SELECT 1 FROM hosts WHERE id = 'probe' AND seen = "+record.Of(i).String()) == "" {
			if time.Since(began) > time.Minute {
				t.Fatal("the change does not arrive")
			}
		}
		lags[i] = time.Since(began)
	}
	slices.Sort(lags)
	t.Logf("lag, with the query that sees it: median %v, 99th percentile %v", lags[100], lags[197])
}
