package proof

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	"github.com/firebreak-dev/firebreak/internal/lab/bench/fleetbench"
)

// Speed measures Firebreak, and Corrosion beside it if Config.Incumbent names its program. The
// claim fails in each row in which Corrosion is better.
func Speed(ctx context.Context, cfg Config) (Table, error) {
	const writesOfARound = 20
	say := func(format string, args ...any) { cfg.Say(fmt.Sprintf(format, args...)) }
	ours, theirs, err := fleetbench.Beside(ctx, bench.Config{Memory: "/dev/shm", Disk: os.TempDir(), Seed: 1, Incumbent: cfg.Incumbent, Say: say}, writesOfARound*cfg.Rounds)
	if err != nil {
		return nil, err
	}
	return compare(ours, theirs)
}

func compare(ours fleetbench.Speed, theirs *fleetbench.Speed) (table Table, err error) {
	table = Table{{"3 nodes, over /v1", "Firebreak", "Corrosion"}}
	for _, row := range []struct {
		name, format string
		better       float64 // 1 if more is better, -1 if less is
		of           func(fleetbench.Speed) float64
	}{
		{"a write is visible on another node, median", "%.1f ms", -1, func(s fleetbench.Speed) float64 { return s.VisibleMS }},
		{"a subscription on another node tells of it, median", "%.1f ms", -1, func(s fleetbench.Speed) float64 { return s.NotifiedMS }},
		{"transactions of one row a second, from one client", "%.0f", 1, func(s fleetbench.Speed) float64 { return s.Transactions }},
		{"disk for a row of about 190 bytes", "%.0f B", -1, func(s fleetbench.Speed) float64 { return s.RowBytes }},
	} {
		other := "not measured"
		if theirs != nil {
			other = fmt.Sprintf(row.format, row.of(*theirs))
			if row.better*row.of(*theirs) > row.better*row.of(ours) {
				err = errors.Join(err, fmt.Errorf("the incumbent is better: %s", row.name))
			}
		}
		table = append(table, []string{row.name, fmt.Sprintf(row.format, row.of(ours)), other})
	}
	return table, err
}
