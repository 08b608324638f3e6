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
	m.compare(grace(time.Second, step)).ends(0, "1 rows that kept changing")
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

func TestCompareSaysWhatItHasNotLookedAt(t *testing.T) {
	t.Parallel()
	m := startMove(t, `CREATE TABLE hosts (id TEXT NOT NULL PRIMARY KEY, region TEXT);
		CREATE TABLE users (name TEXT NOT NULL COLLATE NOCASE PRIMARY KEY);
		CREATE TABLE loads (id TEXT NOT NULL PRIMARY KEY, r REAL, s TEXT AS (r))`)
	m.agent.Exec("INSERT INTO hosts VALUES ('a', 'iad'), ('b', 'ams'), ('c', NULL)")
	m.agent.Exec("INSERT INTO loads VALUES ('a', 1.0 / 3)")
	m.once(where("hosts: region = 'iad'")).ends(1, "key-collation")
	for _, direction := range []option{forward, back} {
		for _, filter := range []string{"hosts: region = 'iad'", "hosts: region <> 'ams'"} {
			m.compare(direction, tables("hosts"), where(filter)).ends(1, "--where is NULL for 1 rows in Corrosion")
		}
		m.compare(direction, tables("hosts"), where("hosts: region = 'iad' AND region IS NOT NULL")).ends(0,
			`"2 rows in Corrosion that do not match --where","rows":2`, `{"table":"users","text":"the table, because --tables`,
			`{"table":"pairs","text":"the table, because Corrosion has no such`, "agents other than "+m.agent.URL())
		m.compare(direction, tables("hosts"), where("hosts: region = 'iad' OR region IS NULL")).ends(1, `"key":["c"]`, `"problems":[]`)
		m.compare(direction, tables("loads")).ends(1, `"columns":["s"]`, "the generated column s differs in 1 rows", "Make it a plain column")
	}
	m.agent.Exec("UPDATE loads SET r = 0.5")
	m.once().ends(1)
	m.compare(back, tables("hosts", "loads")).ends(0)
	m.compare(back).ends(1, "the node has no table users")
}

func TestAGeneratedColumnThatTheNodeStoresIsCopied(t *testing.T) {
	t.Parallel()
	m := startMove(t, "CREATE TABLE loads (id TEXT NOT NULL PRIMARY KEY, r REAL, s TEXT AS (r))")
	m.loadFile("CREATE TABLE loads (id TEXT NOT NULL PRIMARY KEY, r REAL, s TEXT);")
	m.agent.Exec("INSERT INTO loads VALUES ('a', 1.0 / 3)")
	m.once().ends(0)
	m.compare().ends(0)
}
