package runner

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
)

// sending is a mesh that tells what is sent.
type sending func(frame []byte)

func (s sending) Send(_ record.Node, _ mesh.Flow, frame []byte) error { s(frame); return nil }
func (sending) Ask(context.Context, record.Node, []byte) ([]byte, error) {
	return nil, mesh.ErrNoPeer
}

// A node may be stopped right after its last write, while it sends the one before.
func TestWhatWasCommittedBeforeTheEndIsSent(t *testing.T) {
	db, err := memstore.Open(memstore.Config{Fleet: "f", Cluster: "region/x", Node: "a", Tables: []schema.Table{}})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var r *Runner
	var sent []record.Sequence
	write := func(v record.Sequence) {
		r.committed(record.Changeset{Incarnation: record.Incarnation{Node: "a", Boot: 1}, Sequence: v})
	}
	r, err = New(Config{Node: "a", Store: db, Mesh: sending(func(frame []byte) {
		f, err := replication.ReadFrame(frame, nil)
		if err != nil {
			t.Error(err)
		}
		for _, c := range f.Changesets {
			sent = append(sent, c.Sequence)
		}
		if len(sent) == 1 {
			write(2)
			stop()
		}
	})})
	if err != nil {
		t.Fatal(err)
	}
	r.PeerChanged(mesh.Peer{Node: "b", Boot: 1, State: mesh.Alive}, true)
	write(1)
	r.push(ctx)
	if len(sent) != 2 {
		t.Errorf("changesets %v were sent of 2", sent)
	}
}

func TestOnlyAFastWriterSendsChangesetsTogether(t *testing.T) {
	const writes = 1000
	for _, c := range []struct {
		every, late time.Duration
		frames      int // at most
	}{{5 * time.Millisecond, 0, writes}, {100 * time.Microsecond, time.Second / pushRate, pushBurst + pushRate/10 + 1}} {
		synctest.Test(t, func(t *testing.T) {
			db, err := memstore.Open(memstore.Config{Fleet: "f", Cluster: "region/x", Node: "a"})
			if err != nil {
				t.Fatal(err)
			}
			start, frames, sent := time.Now(), 0, 0
			r, err := New(Config{Node: "a", Store: db, Mesh: sending(func(frame []byte) {
				if late := time.Since(start) - time.Duration(sent)*c.every; late > c.late {
					t.Errorf("a write every %v: changeset %d is %v late", c.every, sent, late)
				}
				read, _ := replication.ReadFrame(frame, nil)
				frames, sent = frames+1, sent+len(read.Changesets)
			})})
			if err != nil {
				t.Fatal(err)
			}
			r.PeerChanged(mesh.Peer{Node: "b"}, true)
			go r.push(t.Context())
			for v := range record.Sequence(writes) {
				r.committed(record.Changeset{Incarnation: db.Incarnation(), Sequence: v + 1})
				time.Sleep(c.every)
			}
			time.Sleep(time.Second)
			if synctest.Wait(); sent != writes || frames > c.frames {
				t.Errorf("a write every %v: %d changesets in %d frames, want at most %d frames", c.every, sent, frames, c.frames)
			}
		})
	}
}

func TestPeersGetADigestAfterChangesetsThatDidNotFitTheQueue(t *testing.T) {
	db, err := memstore.Open(memstore.Config{Fleet: "f", Cluster: "region/x", Node: "a"})
	if err != nil {
		t.Fatal(err)
	}
	var last replication.Frame
	r, err := New(Config{Node: "a", Store: db, Mesh: sending(func(frame []byte) { last, _ = replication.ReadFrame(frame, nil) })})
	if err != nil {
		t.Fatal(err)
	}
	r.PeerChanged(mesh.Peer{Node: "b", Boot: 1, State: mesh.Alive}, true)
	records := make([]record.Record, record.MaxRecords)
	for r.counts.pushDropped.Load() == 0 {
		r.committed(record.Changeset{Incarnation: db.Incarnation(), Sequence: 2, Records: records})
	}
	ctx, stop := context.WithCancel(t.Context())
	stop()
	if r.push(ctx); last.Digest == nil {
		t.Error("the last frame is no digest")
	}
}
