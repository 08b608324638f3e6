package gossip

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	links "github.com/firebreak-dev/firebreak/internal/dev/fault/link"
	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// crashFound is the longest time until every node of a small cluster has detected a crash:
// the dead member may be the last one that a node probes, then it is suspected, and then it
// is pinged over its connection.
const crashFound = 12 * time.Second

// sky is a lab on a simulated network in virtual time, with the product's own times.
type sky struct {
	*lab
	net     *memory
	quality links.Quality                      // of every link; must be set before nodes start
	onFrame func(mesh.Peer, mesh.Flow, []byte) // called for frames to nodes that start after it is set
}

func newSky(t *testing.T) *sky {
	s := &sky{lab: newLab(t), quality: links.Quality{Delay: time.Millisecond}}
	s.net = &memory{Links: links.New(links.Config{Seed: 1, Quality: func(_, _ links.Node) links.Quality { return s.quality }})}
	s.tuning = tuningOf("region/iad")
	// Wait until memberlist's last probes have ended, because it does not wait for them
	// itself and a synctest bubble must end without goroutines.
	t.Cleanup(func() { time.Sleep(30 * time.Second) })
	return s
}

// addr returns the address of the i-th node.
func (s *sky) addr(i int) string { return fmt.Sprintf("10.0.0.%d:7946", i+1) }

// cutOff drops all packets between the given nodes and the others.
func (s *sky) cutOff(nodes ...int) {
	r := links.Rule{Across: true, Quality: links.Quality{Cut: true}}
	for _, i := range nodes {
		r.Nodes = append(r.Nodes, links.Node(s.addr(i)))
	}
	s.net.Add(r)
}

// start starts the i-th node. The nodes are named n0, n1, and so on.
func (s *sky) start(t *testing.T, i int, boot uint64, change func(*Config)) *Node {
	t.Helper()
	name := record.Node(fmt.Sprintf("n%d", i))
	conn, err := s.net.Listen(netip.MustParseAddrPort(s.addr(i)))
	if err != nil {
		t.Fatal(err)
	}
	cfg := s.config(t, name, boot, boot)
	cfg.Conn = conn
	if change != nil {
		change(&cfg)
	}
	return (&Node{Name: name, OnFrame: s.onFrame}).Start(t, s.open(t, cfg))
}

// expect checks what a node's handler was last told about another node.
func expect(t *testing.T, when string, n *Node, of record.Node, want mesh.State, connected bool) {
	t.Helper()
	synctest.Wait()
	if got := n.Peer(of); got.Peer.State != want || got.Connected != connected {
		t.Errorf("%s: %s sees %s in state %d, connected %v; want %d, %v", when, n.Name, of, got.Peer.State, got.Connected, want, connected)
	}
}

// Lost nodes are dialed again for ever.
func TestAPartitionLongerThanMembershipsMemoryHeals(t *testing.T) {
	// Partitions of one or two minutes end while old connections still wait for an
	// acknowledgement.
	lengths := []time.Duration{40 * time.Second, 87 * time.Second, 100 * time.Second, 10 * time.Minute}
	if testing.Short() {
		lengths = lengths[1:2]
	}
	for _, length := range lengths {
		t.Run(length.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSky(t)
				var nodes []*Node
				for i := range 4 {
					nodes = append(nodes, s.start(t, i, 10, nil))
				}
				time.Sleep(5 * time.Second)
				for _, a := range nodes {
					for _, b := range nodes {
						if a != b {
							expect(t, "at first", a, b.Name, mesh.Alive, true)
						}
					}
				}
				s.cutOff(0, 1)
				time.Sleep(length)
				expect(t, "cut", nodes[0], "n1", mesh.Alive, true)
				expect(t, "cut", nodes[0], "n2", mesh.Dead, false)
				expect(t, "cut", nodes[3], "n1", mesh.Dead, false)
				s.net.Heal()
				time.Sleep(12 * time.Second) // the limit for any partition
				for _, a := range nodes {
					for _, b := range nodes {
						if a != b {
							expect(t, "healed", a, b.Name, mesh.Alive, true)
						}
					}
				}
			})
		})
	}
}

// docs/reference/replication.md promises users 5 to 6 s.
func TestACrashIsFoundWithinSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSky(t)
		var nodes []*Node
		for i := range 5 {
			nodes = append(nodes, s.start(t, i, 10, nil))
		}
		time.Sleep(5 * time.Second)
		s.Kill(nodes[2].Mesh)
		time.Sleep(crashFound)
		for _, n := range nodes[:2] {
			expect(t, "after the crash", n, "n2", mesh.Dead, false)
		}
	})
}

// If a node was found dead and restarts, it is dialed at once, although the connection to
// its old process has not timed out.
func TestWhoWasFoundDeadAndStartsAgainIsDialed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSky(t)
		var nodes []*Node
		for i := range 4 {
			nodes = append(nodes, s.start(t, i, 10, nil))
		}
		time.Sleep(5 * time.Second)
		s.Kill(nodes[3].Mesh)
		time.Sleep(crashFound)
		for _, n := range nodes[:3] {
			expect(t, "after the crash", n, "n3", mesh.Dead, false)
			if n.Mesh.(*Mesh).peers.linkOf("n3") == nil {
				t.Fatal("the old connection has ended: the test shows nothing")
			}
		}
		s.start(t, 3, 11, func(c *Config) { c.Seeds = []string{s.addr(2)} })
		time.Sleep(higherNameDelay - 500*time.Millisecond) // it does not dial the others yet
		for _, n := range nodes[:3] {
			expect(t, "started again", n, "n3", mesh.Alive, true)
			if p := n.Peer("n3").Peer; p.Boot != 11 {
				t.Errorf("%s sees n3 with boot %d, want 11", n.Name, p.Boot)
			}
		}
	})
}

// A node that restarts quickly is never found dead. Its peers must still dial it, or it would have to
// dial all of them by itself.
func TestANodeThatRestartsAtOnceIsDialed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const last = 9 // more peers than it dials at its start
		s, file := newSky(t), filepath.Join(t.TempDir(), "peers")
		withFile := func(c *Config) { c.PeersFile, c.Seeds = file, []string{s.addr(0)} }
		var others []*Node
		for i := range last {
			others = append(others, s.start(t, i, 10, func(c *Config) { c.Seeds = []string{s.addr(0)} }))
		}
		crashed := s.start(t, last, 10, withFile)
		time.Sleep(time.Minute)
		s.Kill(crashed.Mesh)
		s.start(t, last, 11, withFile)
		time.Sleep(higherNameDelay - 100*time.Millisecond) // it does not dial the others yet
		synctest.Wait()
		connected := 0
		for _, n := range others {
			if got := n.Peer("n9"); got.Connected && got.Peer.State == mesh.Alive && got.Peer.Boot == 11 {
				connected++
			}
		}
		// memberlist gossips to random peers, and takes no seed. So now and then the news misses one.
		// By itself, n9 has dialed only its seed and rejoinAtOnce others.
		if connected < last-2 {
			t.Errorf("%d of %d peers are connected to the new n9", connected, last)
		}
	})
}

func TestASuccessorElsewhereIsTakenAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSky(t)
		a, b := s.start(t, 0, 10, nil), s.start(t, 1, 10, nil)
		time.Sleep(5 * time.Second)
		expect(t, "at first", a, "n1", mesh.Alive, true)
		s.Kill(b.Mesh)
		conn, err := s.net.Listen(netip.MustParseAddrPort("10.9.9.9:7946"))
		if err != nil {
			t.Fatal(err)
		}
		cfg := s.config(t, "n1", 11, 11)
		cfg.Conn = conn
		again := (&Node{Name: "n1"}).Start(t, s.open(t, cfg))
		time.Sleep(3 * time.Second) // one ping of the dead process, and a hello
		expect(t, "after 3s", a, "n1", mesh.Alive, true)
		expect(t, "after 3s", again, "n0", mesh.Alive, true)
		if p := a.Peer("n1").Peer; p.Boot != 11 || p.Address != "10.9.9.9:7946" {
			t.Errorf("n0 sees n1 as %+v, want boot 11 at 10.9.9.9:7946", p)
		}
		time.Sleep(time.Minute)
		expect(t, "a minute later", a, "n1", mesh.Alive, true)
		if p := a.Peer("n1").Peer; p.Boot != 11 {
			t.Errorf("n0 sees n1 with boot %d again", p.Boot)
		}
	})
}

// No living node is called dead for loss and delay.
func TestSmallPacketsOnlyAndDelayMakeNoFalseDeath(t *testing.T) {
	// The simulated network drops packets that do not fit into an IPv6 path with an MTU of
	// 1,280 bytes. Here it is also slow and lossy.
	for _, c := range []struct {
		cluster string
		link    links.Quality
	}{
		{"region/iad", links.Quality{Delay: 20 * time.Millisecond, Jitter: 30 * time.Millisecond, Loss: 0.05}},
		{"global", links.Quality{Delay: 150 * time.Millisecond, Jitter: 50 * time.Millisecond, Loss: 0.02}},
	} {
		t.Run(c.cluster, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSky(t)
				s.tuning = tuningOf(c.cluster)
				s.quality = c.link
				got := make(chan int, 1)
				s.onFrame = func(_ mesh.Peer, _ mesh.Flow, f []byte) { got <- len(f) }
				var nodes []*Node
				for i := range 3 {
					nodes = append(nodes, s.start(t, i, 10, nil))
				}
				time.Sleep(15 * time.Second)
				if err := nodes[0].Send("n1", mesh.Flow{Class: mesh.Sync}, make([]byte, 1<<20)); err != nil {
					t.Fatal(err)
				}
				for range 120 {
					time.Sleep(time.Second)
					for _, a := range nodes {
						for _, b := range nodes {
							if s := a.Peer(b.Name); a != b && s.Peer.State == mesh.Dead {
								t.Fatalf("%s took %s for dead", a.Name, b.Name)
							}
						}
					}
				}
				select {
				case n := <-got:
					if n != 1<<20 {
						t.Errorf("%d bytes arrived", n)
					}
				default:
					t.Error("a large frame did not arrive within two minutes")
				}
			})
		})
	}
}

func TestKnownPeersAreFoundWithoutSeeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSky(t)
		file := filepath.Join(t.TempDir(), "peers")
		keep := func(c *Config) { c.PeersFile = file }
		a, b := s.start(t, 0, 10, nil), s.start(t, 1, 10, keep)
		time.Sleep(5 * time.Second)
		expect(t, "at first", a, "n1", mesh.Alive, true)
		if err := b.Stop(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(100 * time.Millisecond) // its last packets are still on the network
		expect(t, "stopped", a, "n1", mesh.Restarting, false)
		again := s.start(t, 1, 11, func(c *Config) { c.PeersFile, c.Seeds = file, []string{} })
		time.Sleep(3 * time.Second)
		expect(t, "restarted", again, "n0", mesh.Alive, true)
	})
}

func TestAnotherWriterIsTold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSky(t)
		a, b := s.start(t, 0, 10, nil), s.start(t, 1, 10, nil)
		time.Sleep(5 * time.Second)
		b.Mesh.(*Mesh).SetIncarnation(12, 99)
		time.Sleep(time.Second)
		expect(t, "renewed", a, "n1", mesh.Alive, true)
		if p := a.Peer("n1").Peer; p.Boot != 12 || p.Bits != 99 {
			t.Errorf("n0 sees n1 as %+v, want writer 12, 99", p)
		}
	})
}

func TestADeniedNodeIsCutOffAndComesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSky(t)
		deny := make(chan bool, 1)
		deny <- false
		a := s.start(t, 0, 10, func(c *Config) {
			c.Denied = func(n record.Node) bool { d := <-deny; deny <- d; return d && n == "n1" }
		})
		b, c := s.start(t, 1, 10, nil), s.start(t, 2, 10, nil)
		time.Sleep(5 * time.Second)
		expect(t, "at first", a, "n1", mesh.Alive, true)
		<-deny
		deny <- true
		time.Sleep(10 * time.Second)
		synctest.Wait()
		if a.Peer("n1").Connected || b.Peer("n0").Connected {
			t.Error("a denied node is connected")
		}
		expect(t, "denied", a, "n2", mesh.Alive, true)
		expect(t, "denied by another", c, "n1", mesh.Alive, true)
		<-deny
		deny <- false
		time.Sleep(30 * time.Second)
		expect(t, "allowed again", a, "n1", mesh.Alive, true)
	})
}
