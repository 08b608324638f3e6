package corrosion_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/corrosion"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/corrosiontest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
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

func TestCompareTellsRowsInFlightFromRowsWithTwoWriters(t *testing.T) {
	t.Parallel()
	m := startMove(t, corrosionSchema)
	m.once().ends(0)
	m.addHosts(1)
	m.compare(grace(time.Hour, func() { m.once().ends(0) })).ends(0, `"in_flight":1,"lasting":0`)

	// This row changes all the time, and the node is always one change behind.
	step := func() {
		m.once(tables("hosts")).ends(0)
		m.agent.Exec("UPDATE hosts SET seen = coalesce(seen, 0) + 1")
	}
	for _, direction := range []option{forward, back} {
		step()
		m.compare(direction, grace(time.Second, step)).ends(0, `"in_flight":1,"lasting":0`)
	}

	// A forgotten writer changes it in Corrosion, and another one at the node.
	step = func() {
		m.node.Exec("UPDATE hosts SET seen = seen + 1000")
		m.agent.Exec("UPDATE hosts SET seen = seen + 1")
		m.once(tables("hosts")).ends(1)
	}
	for _, direction := range []option{forward, back} {
		m.compare(direction, grace(time.Second, step)).ends(1, `"key":["h1"],"columns":["seen"]`, "1 rows kept changing")
	}
	// A follower at another node may copy the rows outside of the filter.
	m.compare(where("hosts: region = 'ord'"), grace(time.Second, step)).ends(0, "ongoing changes of 1 rows in Firebreak")
	m.agent.Exec("UPDATE hosts SET region = 'ams'")
	m.compare(grace(time.Second, step)).ends(1, `"columns":["region"]`)
}

func TestRepeatedComparisonsAddUpTheAgeAndOutlastAFailedRound(t *testing.T) {
	t.Parallel()
	m := startMove(t, corrosionSchema)
	m.once().ends(0)
	m.addHosts(1)
	m.node.WaitReady()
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

func TestABusyRowIsEqualOnlyAtAgentsThatReplicate(t *testing.T) {
	t.Parallel()
	agents := corrosiontest.StartCluster(t, corrosiontest.Config{Schema: corrosionSchema}, 2)
	m := newMove(t, agents[0], fleettest.StartDatabase(t))
	other := agents[1]
	m.addHosts(1)
	m.once().ends(0)
	atOther := func() { other.Pull(m.agent) }
	step := func() { // the agent is one change behind the node, and the other agent two
		atOther()
		m.once(back, tables("hosts")).ends(0)
		m.node.Exec("UPDATE hosts SET seen = coalesce(seen, 0) + 1")
	}
	step()
	m.compare(back, others(other), grace(time.Second, step)).ends(0)
	atOther = func() { other.Exec("UPDATE hosts SET seen = seen + 1000") }
	m.compare(back, others(other), grace(time.Second, step)).ends(1, "pause the writers ("+other.URL())
}

func TestComparisonsThatEndAfterAFailedRoundAreNotEqual(t *testing.T) {
	t.Parallel()
	m := startMove(t, corrosionSchema)
	m.once().ends(0)
	m.call(func(ctx context.Context, cfg corrosion.Config) error {
		ctx, interrupt := context.WithCancel(ctx)
		defer interrupt()
		_, err := corrosion.Compare(ctx, cfg, corrosion.Rounds{
			For:    time.Hour,
			Done:   func(corrosion.Comparison) error { m.agent.Stop(); return nil },
			Failed: func(error) { interrupt() },
		})
		return err
	}, []option{often}).ends(5)
}

func TestCompareFindsRowsOutsideOfTheFilterThatCorrosionLacks(t *testing.T) {
	t.Parallel()
	m := startMove(t, corrosionSchema)
	m.addHosts(3)
	m.once().ends(0)
	own := where("hosts: region = 'ord'")
	m.compare(own).ends(0)
	m.agent.Exec("DELETE FROM hosts WHERE id = 'h1'")
	m.agent.Exec("UPDATE hosts SET seen = 1 WHERE id = 'h2'")
	m.node.Exec("INSERT INTO hosts (id, region) VALUES ('x', 'iad')")
	for _, direction := range []option{forward, back} {
		m.once(direction, own).ends(0)
		m.compare(direction, own).ends(1, `["h1"],"missing_in":"corrosion"`, `["h2"],"columns":["seen"]`, `["x"],"missing_in":"corrosion"`,
			"3 differing rows in Firebreak", "delete them in Firebreak")
	}
	m.node.Exec("DELETE FROM hosts WHERE id <> 'h3'")
	m.once(back, own).ends(0)
	m.compare(own).ends(0)
	m.agentHas(hostList, "h2:iad h3:iad")
}
