package core_test

import (
	"fmt"
	"testing"

	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

// list returns the messages with which a region lists n machines of the app.
func list(n int) []*routerv1.WatchResponse {
	out := []*routerv1.WatchResponse{in("iad", live), in("iad", &routerv1.RegionReset{})}
	for i := range n {
		out = append(out, in("iad", machine(fmt.Sprint("m", i), fmt.Sprintf("10.0.%d.%d", i>>8, i&255))))
	}
	return append(out, in("iad", &routerv1.RegionSynced{}))
}

func TestAStreamThatRepeatsWhatIsKnownBuildsNoEndpoint(t *testing.T) {
	c := &catalog{Core: core.New("")}
	c.feed(list(100)...)
	before := c.app
	c.Lost(now)
	c.Connected()
	for _, m := range list(100) {
		if c.feed(m); c.Work() > 2 || &c.app.Endpoints[0] != &before.Endpoints[0] {
			t.Fatalf("after %v: work %d, or the endpoints were built again", m, c.Work())
		}
	}
	if c.feed(in("iad", stale)); !c.app.Endpoints[0].Silent || before.Endpoints[0].Silent {
		t.Error("a silent region must give new endpoints, and leave the old ones as they are")
	}
	if c.feed(list(99)...); len(c.app.Endpoints) != 99 {
		t.Errorf("%d endpoints after a list of 99", len(c.app.Endpoints))
	}
}

func TestTheFileIsEncodedInOneBuffer(t *testing.T) {
	c := &catalog{Core: core.New("")}
	c.feed(append(list(1000), in("", &routerv1.AppSynced{}))...)
	var size int
	if n := testing.AllocsPerRun(1, func() { size = len(c.Append(nil, "test", now)) }); n > 10 || size < 20_000 {
		t.Errorf("%v allocations for %d bytes", n, size)
	}
}
