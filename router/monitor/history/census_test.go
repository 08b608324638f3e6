package history

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

func TestAnUnreachableRegionIsNotFewerMachines(t *testing.T) {
	up := func(name string, machines uint64) overview.Region {
		return overview.Region{Name: name, Covered: true, ByGateway: "w1", Apps: 1, Machines: machines}
	}
	silent := func(name string) overview.Region { return overview.Region{Name: name, Apps: 1} }
	synctest.Test(t, func(t *testing.T) {
		l := New(Config{})
		expect := func(when string, machines uint64, missing int, regions ...overview.Region) {
			t.Helper()
			time.Sleep(pointEvery)
			l.Observe(&overview.Fleet{Regions: regions})
			points := l.Curve(time.Hour).Points
			if p := points[len(points)-1]; p.Machines != machines || p.Missing != missing {
				t.Errorf("%s: got %+v, want %d machines and %d missing regions", when, p, machines, missing)
			}
		}
		expect("with a region that has never reported", 111, 0, up("ams", 100), up("fra", 10), up("iad", 1), overview.Region{Name: "new"})
		expect("with a silent region", 112, 1, silent("ams"), up("fra", 10), up("iad", 2))
		expect("with a gateway on an empty disk", 112, 1, overview.Region{Name: "ams", ByGateway: "w1"}, up("fra", 10), up("iad", 2))
		l.census = census{}
		expect("after a restart", 112, 2, silent("ams"), silent("fra"), up("iad", 2))
		expect("after a real loss", 111, 2, silent("ams"), silent("fra"), up("iad", 1))
		expect("after one has returned", 111, 1, silent("ams"), up("fra", 10), up("iad", 1))
		expect("after the other was removed", 11, 0, up("fra", 10), up("iad", 1))
		expect("after all hosts of a region expired", 1, 0, overview.Region{Name: "fra", Apps: 1, NodesExpired: 2}, up("iad", 1))
		if p := combine(l.state.points); p.Missing != 2 {
			t.Errorf("merged samples hide the missing regions: %+v", p)
		}
	})
}
