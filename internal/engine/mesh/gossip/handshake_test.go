package gossip

import (
	"testing"
	"testing/synctest"
	"time"

	links "github.com/firebreak-dev/firebreak/internal/dev/fault/link"
	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
)

// whileJoining starts a node, and calls end at each step of its join, in a new cluster each time.
// Its seed has a connection to it before memberlist knows it, so nothing probes it yet.
func whileJoining(t *testing.T, end func(t *testing.T, s *sky, seed, joiner *Node)) {
	const delay = 20 * time.Millisecond
	for after := delay / 2; after < 8*delay; after += delay {
		t.Run(after.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSky(t)
				s.quality = links.Quality{Delay: delay}
				seed := s.start(t, 0, 10, nil)
				time.Sleep(time.Second)
				joiner := s.start(t, 1, 10, nil)
				time.Sleep(after)
				end(t, s, seed, joiner)
			})
		})
	}
}

func TestANodeThatStopsWhileItJoinsSaysSo(t *testing.T) {
	whileJoining(t, func(t *testing.T, _ *sky, seed, joiner *Node) {
		if err := joiner.Stop(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if seed.Peer("n1") != (Seen{}) {
			expect(t, "after the stop", seed, "n1", mesh.Restarting, false)
		}
	})
}

func TestACrashIsFoundAlsoWhileTheNodeJoins(t *testing.T) {
	whileJoining(t, func(t *testing.T, s *sky, seed, joiner *Node) {
		s.Kill(joiner.Mesh)
		time.Sleep(2 * crashFound)
		if seed.Peer("n1") != (Seen{}) {
			expect(t, "after the crash", seed, "n1", mesh.Dead, false)
		}
	})
}
