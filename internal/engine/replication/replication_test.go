package replication_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication"
)

// node is a core in virtual time.
type node struct {
	*replication.Core
	have record.Received
	now  time.Duration
}

func newNode(peers ...record.Node) *node {
	n := &node{have: record.Received{Nodes: map[record.Node]record.Position{}, Shared: record.Vector{}}}
	n.Core = replication.New(func() record.Received { return n.have }, 1, 0)
	for _, p := range peers {
		n.Connected(p)
	}
	return n
}

// next lets time pass until the core wants a sync or a list, for limit at most.
func (n *node) next(limit time.Duration) replication.Ready {
	for end := n.now + limit; ; n.now = max(n.now+time.Millisecond, n.Wake()) {
		if n.now > end {
			n.now = end
			return replication.Ready{}
		}
		n.Tick(n.now)
		if r := n.Ready(); r.Sync != "" || r.List != "" {
			return r
		}
	}
}

// met is a node that has asked all its peers.
func met(t *testing.T, peers ...record.Node) *node {
	t.Helper()
	n := newNode(peers...)
	asked := map[record.Node]bool{}
	for range peers {
		if _, all := n.Met(); all {
			t.Fatalf("it has met all, and asked %v", asked)
		}
		r := n.next(time.Second)
		if r.Sync == "" || asked[r.Sync] {
			t.Fatalf("asks %+v, after %v", r, asked)
		}
		if again := n.next(time.Second); again.Sync != "" {
			t.Fatalf("asks %s and %s at the same time", r.Sync, again.Sync)
		}
		asked[r.Sync] = true
		n.Synced(n.now, r.Sync, true)
	}
	if r := n.next(time.Minute); r.Sync != "" {
		t.Fatalf("asks %s, which has nothing", r.Sync)
	}
	if of, all := n.Met(); !all || !slices.Equal(of, peers) {
		t.Fatalf("it has met %v: %v", of, all)
	}
	return n
}

func TestEachNewPeerIsAskedOnce(t *testing.T) { met(t, "b", "c", "d") }

func manyPeers() (peers []record.Node) {
	for i := range 100 {
		peers = append(peers, record.Node(fmt.Sprintf("p%03d", i)))
	}
	return peers
}

// syncs answers each sync at once, and returns the peers that were asked until a time.
func (n *node) syncs(until time.Duration) (asked []record.Node) {
	for r := n.next(until - n.now); r.Sync != ""; r = n.next(until - n.now) {
		asked = append(asked, r.Sync)
		n.Synced(n.now, r.Sync, true)
	}
	return asked
}

func TestOfManyNewPeersAFewAreAskedAtOnceAndTheOthersSlowly(t *testing.T) {
	n := newNode(manyPeers()...)
	if asked := n.syncs(time.Second); len(asked) != 8 {
		t.Errorf("asked %d peers in the first second, want 8", len(asked))
	}
	if asked := n.syncs(31 * time.Second); len(asked) != 10 {
		t.Errorf("asked %d peers in the next 30 s, want 10", len(asked))
	}
	if asked := n.syncs(time.Hour); len(asked) != 82 {
		t.Errorf("asked %d peers after that, want the other 82", len(asked))
	}
}

func TestOneSyncServesForAllNewPeersThatHaveTheSame(t *testing.T) {
	n := newNode(manyPeers()...)
	theirs := record.Received{Nodes: map[record.Node]record.Position{"a": at(5, 1)}}
	for _, p := range manyPeers() {
		n.Listed(n.now, p, theirs)
	}
	r := n.next(10 * time.Millisecond)
	if r.Sync == "" {
		t.Fatal("asks no peer for what it lacks")
	}
	n.have.Nodes["a"] = at(5, 1)
	n.Synced(n.now, r.Sync, true)
	if asked := n.syncs(time.Hour); len(asked) > 0 {
		t.Errorf("also asked %v", asked)
	}
	if _, all := n.Met(); !all {
		t.Error("it has not met all peers")
	}
}

func TestWhatAPeerHasIsAskedForIfItDoesNotCome(t *testing.T) {
	n := met(t, "b", "c")
	theirs := record.Received{Nodes: map[record.Node]record.Position{"a": at(5, 1)}}
	n.Heard("b", n.have.Digest())
	if r := n.next(0); r.List != "" {
		t.Errorf("a peer that has the same is asked what it has: %+v", r)
	}
	for _, comes := range []bool{true, false} {
		n.Heard("b", theirs.Digest())
		if r := n.next(0); r.List != "b" {
			t.Fatalf("asked for its list is %q", r.List)
		}
		n.Listed(n.now, "b", theirs)
		if r := n.next(1900 * time.Millisecond); r.Sync != "" {
			t.Errorf("asks %s before it had time to come", r.Sync)
		}
		if comes {
			n.have.Nodes["a"] = at(5, 1)
			theirs.Nodes = map[record.Node]record.Position{"a": at(5, 2)}
		}
		if r := n.next(time.Second); (r.Sync == "b") == comes {
			t.Errorf("it has come: %v; asked is %q", comes, r.Sync)
		}
	}
}

func TestWhatIsMissingBeforeAChangesetIsAskedFor(t *testing.T) {
	n := met(t, "a", "b")
	n.Early(n.now, at(5, 3))
	if r := n.next(90 * time.Millisecond); r.Sync != "" {
		t.Error("a changeset that was overtaken has no time to come")
	}
	if r := n.next(50 * time.Millisecond); r.Sync != "a" {
		t.Errorf("asked is %q", r.Sync)
	}
	n.Synced(n.now, "a", true)
	n.Early(n.now, at(5, 3))
	n.have.Nodes["a"] = at(5, 3)
	if r := n.next(time.Second); r.Sync != "" {
		t.Errorf("asks %s for what has come", r.Sync)
	}
}

func TestAPeerThatFailsRestsWhileOthersAreAsked(t *testing.T) {
	n := newNode("b", "c")
	first, failed := n.next(time.Second).Sync, n.now
	n.Synced(n.now, first, false)
	if r := n.next(100 * time.Millisecond); r.Sync == first || r.Sync == "" {
		t.Fatalf("after %s failed, asked is %q", first, r.Sync)
	} else {
		n.Synced(n.now, r.Sync, true)
	}
	if r := n.next(time.Minute); r.Sync != first || n.now < failed+time.Second {
		t.Errorf("%s is asked again after %v: %+v", first, n.now-failed, r)
	}
	n.Lost(first)
	n.Synced(n.now, first, false)
	if r := n.next(time.Minute); r.Sync != "" {
		t.Errorf("asked is %q, which is gone", r.Sync)
	}
}

// Of a node of which too much is withheld, nothing more is taken, whoever sends it.
func TestWhatIsNotTakenIsNotFetchedAllTheTime(t *testing.T) {
	n := met(t, "a", "b")
	syncs := 0
	for end, v := n.now+time.Minute, record.Sequence(3); n.now < end; v++ {
		n.Early(n.now, at(5, v))
		if r := n.next(100 * time.Millisecond); r.Sync != "" {
			syncs++
			n.Synced(n.now, r.Sync, true)
		}
	}
	if syncs < 2 || syncs > 10 {
		t.Errorf("fetched %d times in a minute", syncs)
	}
}

func TestAPeerThatIsBehindGetsTheNextDigestOnly(t *testing.T) {
	n := newNode(manyPeers()...)
	n.syncs(time.Hour)
	n.have.Nodes["a"] = at(5, 1)
	n.Listed(n.now, "p042", record.Received{})
	var told []record.Node
	for len(told) < 2 {
		n.now = n.Wake()
		n.Tick(n.now)
		if to := n.Ready().Tell; to != "" {
			told = append(told, to)
		}
	}
	if told[0] != "p042" || told[1] == "p042" {
		t.Errorf("the next digests go to %v, want p042 and then a random peer", told)
	}
}
