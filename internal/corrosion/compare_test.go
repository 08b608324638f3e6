package corrosion_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/corrosion"
)

// grace sets the grace period, and gives the comparison a clock that only its pauses advance. Each
// pause calls between.
func grace(period time.Duration, between func()) option {
	return func(cfg *corrosion.Config) error {
		now := time.Unix(0, 0)
		cfg.Grace, cfg.Now = period, func() time.Time { return now }
		cfg.Pause = func(_ context.Context, d time.Duration) error {
			now = now.Add(d)
			between()
			return nil
		}
		return nil
	}
}

func TestCompareDoesNotCountRowsInFlight(t *testing.T) {
	t.Parallel()
	m := startMove(t, corrosionSchema)
	m.once().ends(0)
	m.addHosts(1)
	m.compare(grace(time.Hour, func() { m.once().ends(0) })).ends(0, `"in_flight":1,"lasting":0`)

	// This row changes all the time, and the node is always one change behind.
	n := 1
	step := func() {
		m.node.Exec(fmt.Sprintf("UPDATE hosts SET seen = %d", n))
		n++
		m.agent.Exec(fmt.Sprintf("UPDATE hosts SET seen = %d", n))
	}
	step()
	m.compare(grace(time.Second, step)).ends(0)
	m.agent.Exec("UPDATE hosts SET region = 'ams'")
	m.compare(grace(time.Second, step)).ends(1, `"columns":["region"]`)
}

func TestRepeatedComparisonsAddUpTheAgeAndOutlastAFailedRound(t *testing.T) {
	t.Parallel()
	m := startMove(t, corrosionSchema)
	m.once().ends(0)
	m.addHosts(1)
	cfg := m.config(new(log), tables("hosts"), grace(time.Second, func() {}))
	cfg.Every = time.Minute
	var ages []int64
	failed := 0
	last, err := corrosion.Compare(t.Context(), cfg, corrosion.Rounds{
		For: 5 * time.Minute, Limit: 1,
		Done: func(c corrosion.Comparison) error {
			for _, d := range c.Tables[0].Differences {
				ages = append(ages, d.ForMs)
			}
			if len(ages) == 3 && failed == 0 {
				m.once().ends(0)
				m.agent.Stop()
			}
			return nil
		},
		Failed: func(error) {
			failed++
			m.agent.Resume()
		},
	})
	if err != nil || !last.Equal || failed != 1 || !slices.Equal(ages, []int64{1000, 62000, 123000}) {
		t.Errorf("ages %v, %d failed rounds, and at last %+v, %v", ages, failed, last, err)
	}
}
