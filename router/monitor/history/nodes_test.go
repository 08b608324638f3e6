package history

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/router/monitor/health"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

func TestAJoinIsRecordedOnceAlsoAcrossARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		l, stop := start(t, dir)
		now := time.Now().UnixMilli()
		f := &overview.Fleet{Joins: []health.Join{
			{Role: "region", Region: "iad", Name: "w1", Token: "t1", AtMS: now}, {Role: "region", Region: "iad", Name: "w2", Token: "t1", AtMS: now},
		}}
		l.Observe(f)
		l.Observe(f)
		stop()
		time.Sleep(time.Hour)
		f.Joins = append(f.Joins, health.Join{Role: "edge", Name: "e1", Token: "t2", AtMS: now + 1})
		l, _ = start(t, dir)
		l.Observe(f)
		expect(t, changes(l, "node"),
			"node iad/w1 has joined with token t1", "node iad/w2 has joined with token t1", "node e1 has joined in the role edge with token t2")
	})
}

func TestExpiriesAndLeavesAreChangesButARestartIsNoExpiry(t *testing.T) {
	l := New(Config{})
	node := func(state string, age time.Duration) []overview.Node {
		return []overview.Node{{Region: "iad", Name: "w1", State: state, StateAgeMS: age.Milliseconds()}}
	}
	for _, f := range []*overview.Fleet{
		{Nodes: node("alive", 0), Edges: []overview.Edge{{Name: "e1", Joined: true}, {Name: "catalog"}}},
		{Expired: node("expired", time.Second)},
		{Nodes: node("alive", 0)},
		{Nodes: node("unreachable", time.Minute)},
		{Expired: node("expired", 10*time.Minute)},
		{},
	} {
		l.Observe(f)
	}
	expect(t, changes(l, "node"), "node e1 has left in the role edge", "node iad/w1 has expired", "node iad/w1 has left")
}
