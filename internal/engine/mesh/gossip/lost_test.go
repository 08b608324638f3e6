package gossip

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
)

// addVanished makes a table meet and lose short-lived hosts.
func addVanished(table *peerTable, count int) {
	for i := range count {
		node := record.Node(fleet.ShortLivedName("a", fmt.Sprint(i)))
		address := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 1, byte(i >> 8), byte(i)}), 7946)
		table.memberAlive(mesh.Restarting, nodeInfo{node: node, incarnation: incarnation{boot: 1}, address: address})
		table.memberDead(node)
	}
}

func TestAPartitionHealsWithinSecondsAmongHundredsOfVanishedHosts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSky(t)
		var nodes []*Node
		for i := range 4 {
			nodes = append(nodes, s.start(t, i, 10, func(c *Config) { c.Seeds = []string{} }))
		}
		seed := s.start(t, 4, 10, nil)
		time.Sleep(15 * time.Second)
		s.Kill(seed.Mesh)
		for _, n := range nodes {
			addVanished(n.Mesh.(*Mesh).peers, 500)
		}
		time.Sleep(3 * time.Minute)
		s.cutOff(0, 1)
		time.Sleep(30 * time.Minute)
		expect(t, "cut", nodes[0], "n2", mesh.Dead, false)
		s.net.Heal()
		healed := time.Now()
		for _, a := range nodes[:2] {
			for _, b := range nodes[2:] {
				for !a.Peer(b.Name).Connected && time.Since(healed) < 30*time.Second {
					time.Sleep(time.Second)
				}
				expect(t, "healed", a, b.Name, mesh.Alive, true)
			}
		}
		t.Logf("all were connected after %v", time.Since(healed))
		logged := nodes[0].Mesh.(*Mesh).rejoiner.problems
		logged.mu.Lock()
		defer logged.mu.Unlock()
		for about := range logged.last {
			if strings.Contains(about, " 10.1.") {
				t.Fatalf("the log names a vanished host: %s", about)
			}
		}
	})
}

func TestAnEvictedPeerIsForgottenAndMayReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSky(t)
		file := filepath.Join(t.TempDir(), "peers")
		a := s.start(t, 0, 10, func(c *Config) {
			c.PeersFile = file
			c.Evicted = func(record.Node, uint64) bool { return true }
		})
		s.start(t, 1, 10, nil)
		time.Sleep(5 * time.Second)
		s.cutOff(1)
		time.Sleep(5 * time.Minute)
		table := a.Mesh.(*Mesh).peers
		addVanished(table, 100)
		time.Sleep(time.Minute)
		saved, err := statefile.ReadJSON[peerFile](file, maxPeerFile)
		if _, known := table.notification("n1"); known || len(table.all()) != keepEvicted || len(saved.Peers) != keepEvicted {
			t.Errorf("n1 is known: %v; %d peers, and %d in the file (%v)", known, len(table.all()), len(saved.Peers), err)
		}
		s.net.Heal()
		time.Sleep(20 * time.Second)
		expect(t, "healed", a, "n1", mesh.Alive, true)
	})
}

func TestAFullTableMakesRoomForANewPeer(t *testing.T) {
	table := newPeerTable("n0", tuning{})
	table.memberAlive(mesh.Alive, nodeInfo{node: "old"})
	addVanished(table, maxPeers)
	table.memberAlive(mesh.Alive, nodeInfo{node: "new"})
	if all := table.latestFirst(); len(all) != maxPeers || all[0].Node != "new" || all[1].Node != "old" {
		t.Errorf("%d peers, beginning with %v", len(all), all[:2])
	}
}
