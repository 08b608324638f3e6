package gossip

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
)

// steps are the rows of the table in the package comment, with the values of a cluster.
func (t tuning) steps() []string {
	suspicion := time.Duration(t.suspicionMult) * t.probeInterval
	return []string{
		fmt.Sprintf("every %v", t.probeInterval),
		fmt.Sprintf("after %v", t.probeInterval/2),
		fmt.Sprintf("after %v", suspicion),
		fmt.Sprintf("after %v", time.Duration(t.suspicionAlone)*suspicion),
		fmt.Sprintf("for %v", t.verifyTimeout),
		fmt.Sprintf("every %v", t.gossipInterval),
		fmt.Sprintf("every %v", t.pushPullInterval),
		fmt.Sprintf("every %v to %v", t.rejoinInterval/2, t.rejoinInterval),
	}
}

func TestThePackageCommentHasTheTimesOfMembership(t *testing.T) {
	source, err := os.ReadFile("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	region, global := tuningOf("region/iad"), tuningOf("global")
	_, table, _ := strings.Cut(string(source), "//\tstep ")
	table, _, _ = strings.Cut(table, "\n//\n")
	rows := strings.Split(table, "\n")[1:] // without the heading
	if len(rows) != len(region.steps()) {
		t.Fatalf("the table has %d rows, want %d", len(rows), len(region.steps()))
	}
	for i, want := range region.steps() {
		row := strings.Join(strings.Fields(rows[i]), " ")
		if want = " " + want + " " + global.steps()[i]; !strings.HasSuffix(row, want) {
			t.Errorf("row %q, want %q at its end", row, want)
		}
	}
	for _, want := range []string{fmt.Sprintf("%d others are asked", region.indirectProbes), fmt.Sprintf("to %d random nodes", region.fanOut)} {
		if !strings.Contains(table, want) {
			t.Errorf("the table lacks %q", want)
		}
	}
}

// One node is cut off from all others. They agree soon that it is dead. The single node
// needs longer to call them dead, because nobody confirms its suspicion.
func TestANodeThatHearsNobodyWaitsForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSky(t)
		var nodes []*Node
		for i := range 5 {
			nodes = append(nodes, s.start(t, i, 10, nil))
		}
		time.Sleep(5 * time.Second)
		s.cutOff(0)
		time.Sleep(7 * time.Second)
		for _, other := range nodes[1:] {
			if state := nodes[0].Peer(other.Name).Peer.State; state == mesh.Dead {
				t.Errorf("it calls %s dead, alone", other.Name)
			}
		}
		time.Sleep(crashFound - 7*time.Second)
		for _, other := range nodes[1:] {
			expect(t, "cut off", other, "n0", mesh.Dead, false)
		}
	})
}

// A second connection replaced the unresponsive one, and ended before the membership had
// data of the peer. Its address may then be known to no other node.
func TestAPeerWithoutAConnectionIsSoughtWhateverItsLastOneWas(t *testing.T) {
	address := netip.MustParseAddrPort("192.0.2.7:7946")
	fresh, old := &link{unresponsiveSince: time.Now()}, &link{unresponsiveSince: time.Now().Add(-time.Hour)}
	for _, c := range []struct {
		what   string
		peer   peer
		sought bool
	}{
		{"never connected", peer{}, true},
		{"mute, then replaced, then lost", peer{doubted: old, unresponsive: old}, true},
		{"mute for long", peer{link: old, doubted: old, unresponsive: old}, true},
		{"mute since now", peer{link: fresh, doubted: fresh, unresponsive: fresh}, false},
		{"connected", peer{link: old}, false},
		{"alive, and about to be dialed", peer{memberAlive: true}, false},
	} {
		c.peer.info.address = address
		table := newPeerTable("n0", tuningOf("global"))
		*table.entry("n1") = c.peer
		if got, _ := table.lostTargets(); slices.Contains(got, dialTarget{"n1", address}) != c.sought {
			t.Errorf("%s: looks for %v", c.what, got)
		}
	}
}

func TestTheIntervalOfTheConfigurationCounts(t *testing.T) {
	l := newLab(t)
	cfg := l.config(t, "w1", 10, 1)
	cfg.Bind, cfg.Conn, cfg.ProbeInterval = "127.0.0.1:0", nil, 3*time.Second
	m, err := Listen(cfg)
	if err != nil {
		t.Fatal(err)
	}
	if m.peers.tuning.probeInterval != cfg.ProbeInterval {
		t.Errorf("asks every %v", m.peers.tuning.probeInterval)
	}
	if err := m.Close(); err != nil {
		t.Error(err)
	}
}
