package facts

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

func passThrough(p *Peers, node string, states ...mesh.State) {
	for _, s := range states {
		p.Changed(mesh.Peer{Node: record.Node(node), State: s}, s == mesh.Alive)
		if s == mesh.Dead {
			time.Sleep(minDeath)
		}
	}
}

func TestOnlyAnUnannouncedEndOfALivePeerIsADeath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Peers
		passThrough(&p, "flaps", mesh.Alive, mesh.Suspected, mesh.Dead, mesh.Dead)
		time.Sleep(time.Minute)
		passThrough(&p, "flaps", mesh.Alive, mesh.Dead, mesh.Alive)
		passThrough(&p, "restarts", mesh.Alive, mesh.Restarting, mesh.Dead, mesh.Alive)
		passThrough(&p, "drains", mesh.Alive, mesh.Draining, mesh.Dead)
		passThrough(&p, "announces late", mesh.Alive)
		p.Changed(mesh.Peer{Node: "announces late", State: mesh.Dead}, false)
		passThrough(&p, "announces late", mesh.Restarting)
		passThrough(&p, "long dead", mesh.Dead)
		passThrough(&p, "not connected", mesh.Suspected)
		for _, step := range []struct {
			after time.Duration
			want  map[string]uint32
		}{{0, map[string]uint32{"flaps": 2}}, {9 * time.Minute, map[string]uint32{"flaps": 1}}, {time.Minute, map[string]uint32{}}} {
			time.Sleep(step.after)
			got := p.gossip("", time.Now())
			if diff := cmp.Diff(step.want, got.GetDeaths()); diff != "" || got.GetHeard() != 2 {
				t.Errorf("%d heard, want 2; deaths (-want +got):\n%s", got.GetHeard(), diff)
			}
		}
	})
}

func TestThePeersWithTheMostDeathsAreListed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Peers
		for i := range 2 * maxDeaths {
			passThrough(&p, fmt.Sprint("w", i), mesh.Alive, mesh.Dead)
			passThrough(&p, "worst", mesh.Alive, mesh.Dead)
		}
		if got := p.gossip("", time.Now()).GetDeaths(); len(got) != maxListed || got["worst"] != maxDeaths {
			t.Errorf("deaths: %v", got)
		}
	})
}
