package proof

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	"github.com/firebreak-dev/firebreak/internal/lab/bench/fleetbench"
)

// maxMedianMS is the limit for both medians of Speed.
const maxMedianMS = 50

// Speed shows that replication takes milliseconds: the median times until another node shows a
// write, and until a subscription there reports it, must be below 50 ms. If Config.Incumbent names
// a Corrosion binary, the claim also fails for each row in which Corrosion is better.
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
	table = Table{{"3 nodes, over /v1", "Firebreak"}}
	if theirs != nil {
		table[0] = append(table[0], "Corrosion")
	}
	for _, row := range []struct {
		name, format string
		better       float64 // 1 if more is better, -1 if less is
		limit        float64 // our value must be below it; zero for none
		of           func(fleetbench.Speed) float64
	}{
		{"a write is visible on another node, median", "%.1f ms", -1, maxMedianMS, func(s fleetbench.Speed) float64 { return s.VisibleMS }},
		{"a subscription on another node reports it, median", "%.1f ms", -1, maxMedianMS, func(s fleetbench.Speed) float64 { return s.NotifiedMS }},
		{"one-row transactions a second, from one client", "%.0f", 1, 0, func(s fleetbench.Speed) float64 { return s.Transactions }},
		{"disk space for a row of about 190 bytes", "%.0f B", -1, 0, func(s fleetbench.Speed) float64 { return s.RowBytes }},
	} {
		value := row.of(ours)
		cells := []string{row.name, fmt.Sprintf(row.format, value)}
		if row.limit > 0 && value >= row.limit {
			err = errors.Join(err, fmt.Errorf("%s: %s, want less than %s", row.name, cells[1], fmt.Sprintf(row.format, row.limit)))
		}
		if theirs != nil {
			cells = append(cells, fmt.Sprintf(row.format, row.of(*theirs)))
			if row.better*row.of(*theirs) > row.better*value {
				err = errors.Join(err, fmt.Errorf("%s: Corrosion is better", row.name))
			}
		}
		table = append(table, cells)
	}
	return table, err
}
