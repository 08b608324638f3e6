package churn

import (
	"flag"
	"os"
	"reflect"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/region/evict"
	"github.com/firebreak-dev/firebreak/region/table"
)

var hosts = flag.Int("hosts", 1000, "how many hosts pass through the region")

// The engine remembers up to `remembered` evicted hosts, and then forgets half. So all costs repeat
// with this period.
const (
	remembered = 10_000
	period     = remembered / 2
)

// sample has costs by their names.
type sample map[string]int

func (r *region) sent() (bytes int) {
	for _, sent := range r.world.Traffic {
		bytes += sent
	}
	return bytes
}

func (r *region) countRows(name string) (n int) {
	snap, err := r.replicas[0].Store.Snapshot(r.t.Context())
	r.check(err)
	defer snap.Close()
	r.check(snap.Scan(name, nil, func(store.Row, record.Position, int64) error {
		n++
		return nil
	}))
	return n
}

// measure replaces a replica, and checks that the new one gets the same rows.
func (r *region) measure() sample {
	path := r.path(r.replicas[0].Process.Name)
	r.endReplica()
	file, err := os.Stat(path)
	r.check(err)
	s := sample{"disk KiB": int(file.Size() >> 10)}
	before := r.sent()
	s["join ms"] = int(r.addReplica().Milliseconds())
	s["join KiB"] = (r.sent() - before) >> 10
	r.run(15 * time.Second)
	var sums []store.Sums
	for _, shard := range r.replicas {
		one, err := shard.Store.Sums(r.t.Context())
		r.check(err)
		sums = append(sums, one)
	}
	if !reflect.DeepEqual(sums[0], sums[1]) {
		r.t.Fatalf("after %d hosts the replicas differ", r.joined)
	}
	have := r.replicas[0].Store.Received()
	s["entries in memory"] = len(have.Nodes) + len(have.Shared)
	s["gossip KiB"] = len(record.AppendReceived(nil, have)) >> 10 // the answer to a digest that differs
	return s
}

func TestCostsLevelOffWhileHostsPassThrough(t *testing.T) {
	r := newRegion(t, min(evict.KeptRows, *hosts/4))
	every := min(period/4, *hosts/2)
	var samples []sample
	for passed := perHour; passed <= *hosts; passed += perHour {
		r.passHour()
		if passed%every < perHour {
			began := time.Now()
			samples = append(samples, r.measure())
			t.Logf("%5d hosts: %v, measured in %v", passed, samples[len(samples)-1], time.Since(began).Round(time.Millisecond))
		}
	}
	if got := r.countRows(table.Workers); got < missing || got > regionSize+missing {
		t.Errorf("%d workers, want the live and the missing ones", got)
	}
	if got := r.countRows(table.Evicted); got > r.keptRows+collectEvery*perHour {
		t.Errorf("%d evictions are listed, want about %d", got, r.keptRows)
	}
	t.Logf("the largest frame had %d KiB before compression", r.largestFrame>>10)
	if r.largestFrame > mesh.MaxFrame {
		t.Errorf("a frame of %d bytes is over the limit", r.largestFrame)
	}
	n := period / every // a single sample may include an extra exchange of digests
	for i := (remembered + period) / every; i+n <= len(samples); i += n {
		earlier := sum(samples[i-n : i])
		for name, cost := range sum(samples[i : i+n]) {
			if cost > earlier[name]*11/10 {
				t.Errorf("after %d hosts, the mean of %s has grown from %d to %d", i*every, name, earlier[name]/n, cost/n)
			}
		}
	}
}

func sum(samples []sample) sample {
	total := sample{}
	for _, s := range samples {
		for name, cost := range s {
			total[name] += cost
		}
	}
	return total
}

// A short run never reaches the engine's limit, so this test gets there without stores.
func TestWhatANodeHasReceivedFitsAFrameWhileHostsAreAlwaysMissing(t *testing.T) {
	have := record.Received{Nodes: map[record.Node]record.Position{}, Shared: record.Vector{}}
	horizon := record.Vector{}
	for i := 1; i <= remembered+2*period; i++ {
		at := record.Position{Incarnation: record.Incarnation{Node: nameOf(i), Boot: uint64(i)}, Sequence: 1000}
		have.Move(at)
		have.Shared.Add(at)
		horizon.Add(at)
		if gone := i - regionSize - missing; gone > 0 {
			have.Move(record.Position{Incarnation: record.Incarnation{Node: nameOf(gone), Boot: uint64(i)}})
		}
		if len(have.Nodes) < remembered+regionSize+missing+perHour {
			continue
		}
		sums := store.Sums{Nodes: map[record.Node]store.NodeSum{}, Shared: have.Shared}
		for node, at := range have.Nodes {
			sums.Nodes[node] = store.NodeSum{At: at}
		}
		page := store.Page{Covered: &store.Covered{Shared: have.Shared, Horizon: horizon}}
		largest := max(len(replication.AppendQuestion(nil, store.Question{Have: have})), len(replication.AppendSums(nil, sums)),
			replication.PageSize+len(replication.NewAnswer(page, true)))
		if largest > mesh.MaxFrame {
			t.Fatalf("after %d hosts, a message has %d bytes", i, largest)
		}
		if !have.Forget(horizon, maxEnded, []record.Node{nameOf(i), nameOf(i - 1)}) {
			t.Fatalf("%d nodes are remembered", len(have.Nodes))
		}
	}
}
