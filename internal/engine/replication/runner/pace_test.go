package runner

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
)

// batches counts the batches in which changesets are handled. Wall is when a changeset was due.
type batches struct {
	store.Store
	count, changesets int
	latest            time.Duration
}

func (b *batches) Push(_ context.Context, cs []record.Changeset) ([]store.Outcome, error) {
	b.count, b.changesets = b.count+1, b.changesets+len(cs)
	for _, c := range cs {
		b.latest = max(b.latest, time.Since(time.UnixMilli(c.Wall)))
	}
	return nil, nil
}

func TestOnlyInABusyRegionChangesetsShareFramesAndCommits(t *testing.T) {
	const seconds = 10
	for _, c := range []struct {
		every           time.Duration // between two pushes of peers
		own             int           // this node writes at one in so many
		commits, frames int           // at most
		late            time.Duration
	}{
		{4 * time.Millisecond, 10, 250 * seconds, 25 * seconds, 0},
		{time.Millisecond, 10, 100 * seconds, 20 * seconds, maxPushPause},
		{4 * time.Millisecond, 1, 250 * seconds, 125 * seconds, maxPushPause}, // one of two busy writers
	} {
		synctest.Test(t, func(t *testing.T) {
			db, err := memstore.Open(memstore.Config{Fleet: "f", Cluster: "region/x", Node: "a"})
			if err != nil {
				t.Fatal(err)
			}
			merged, pushed := &batches{Store: db}, &batches{}
			r, err := New(Config{Node: "a", Store: merged, Mesh: sending(func(frame []byte) {
				f, _ := replication.ReadFrame(frame, nil)
				_, _ = pushed.Push(t.Context(), f.Changesets)
			})})
			if err != nil {
				t.Fatal(err)
			}
			r.PeerChanged(mesh.Peer{Node: "b"}, true)
			go r.push(t.Context())
			go r.merge(t.Context())
			changeset := func(node record.Node, i int) record.Changeset {
				return record.Changeset{Incarnation: record.Incarnation{Node: node, Boot: 1}, Sequence: record.Sequence(i + 2), Wall: time.Now().UnixMilli()}
			}
			arrivals := int(seconds * time.Second / c.every)
			for i := range arrivals {
				from := record.Node(fmt.Sprint("n", i%10))
				r.Frame(mesh.Peer{Node: from}, mesh.Push, replication.NewPush(changeset(from, i)))
				if i%c.own == 0 {
					r.committed(changeset("a", i))
				}
				time.Sleep(c.every)
			}
			time.Sleep(time.Second)
			synctest.Wait()
			if merged.changesets != arrivals || merged.count > c.commits || merged.latest > c.late/mergeShare {
				t.Errorf("every %v: %d changesets merged in %d commits, up to %v late", c.every, merged.changesets, merged.count, merged.latest)
			}
			if pushed.changesets != arrivals/c.own || pushed.count > c.frames || pushed.latest > c.late {
				t.Errorf("every %v: %d changesets pushed in %d frames, up to %v late", c.every, pushed.changesets, pushed.count, pushed.latest)
			}
		})
	}
}
