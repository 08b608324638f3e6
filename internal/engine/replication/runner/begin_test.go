package runner_test

import (
	"context"
	"encoding/binary"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication"
	"github.com/firebreak-dev/firebreak/internal/engine/replication/runner"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
)

// peers is a mesh that hands node a's questions to other runners. They are busy,
// and give no pages, for a while.
type peers struct {
	deaf
	runners map[record.Node]*runner.Runner
	busy    time.Duration
	begun   time.Time
	own     int // times that the node's own rows were asked for

	asker    *runner.Runner
	replaces bool // the first question for the node's own rows fails, because its connection is replaced
}

func (p *peers) Ask(ctx context.Context, to record.Node, question []byte) ([]byte, error) {
	const askPage = 2
	if question[1] == askPage {
		if time.Since(p.begun) < p.busy {
			return nil, errors.New("busy")
		}
		_, size := binary.Uvarint(question[2:]) // the id; the page's number follows
		if q, err := replication.ReadQuestion(question[2+size+1:]); err == nil && q.Node == "a" {
			if p.replaces {
				p.replaces = false
				p.asker.PeerChanged(mesh.Peer{Node: to, Boot: 1}, false)
				p.asker.PeerChanged(mesh.Peer{Node: to, Boot: 1, State: mesh.Alive}, true)
				return nil, errors.New("another connection replaced it")
			}
			p.own++
		}
	}
	return p.runners[to].Answer(ctx, mesh.Peer{Node: "a"}, question)
}

// A node whose disk is lost gets its rows from peers that are busy at first, and
// from one of them alone.
func TestAStartWaitsForABusyPeerThatHasItsRows(t *testing.T) {
	startOnAnEmptyDisk(t, peers{busy: 3 * time.Second}, "b", "c", "d")
}

// Two nodes that dial each other at once replace their first connection.
func TestAStartAsksAgainIfItsConnectionIsReplaced(t *testing.T) {
	startOnAnEmptyDisk(t, peers{replaces: true}, "b")
}

// startOnAnEmptyDisk checks that node a gets its row back from the named peers, and asks one.
func startOnAnEmptyDisk(t *testing.T, behaviour peers, names ...record.Node) {
	synctest.Test(t, func(t *testing.T) {
		open := func(n record.Node, waits bool) *memstore.Store {
			s, err := memstore.Open(memstore.Config{Fleet: "f", Cluster: "region/x", Node: n, Tables: tables(), Peers: waits})
			if err != nil {
				t.Fatal(err)
			}
			return s
		}
		put := func(s *memstore.Store, id string) {
			if _, err := s.Update(t.Context(), func(tx store.Tx) error {
				return tx.Put("things", store.Row{record.Of("a"), record.Of(id), record.Of(1)})
			}); err != nil {
				t.Fatal(err)
			}
		}
		before := open("a", false)
		put(before, "old")
		snap, err := before.Snapshot(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		net := &behaviour
		net.runners, net.begun = map[record.Node]*runner.Runner{}, time.Now()
		for _, n := range names {
			s := open(n, false)
			answer, err := snap.Answer(store.Question{Have: s.Received()})
			if err != nil {
				t.Fatal(err)
			}
			page, _ := answer.Next(1 << 20) // the only one
			if err := s.Receive(store.Sync).Take(t.Context(), page); err != nil {
				t.Fatal(err)
			}
			if net.runners[n], err = runner.New(runner.Config{Node: n, Store: s, Mesh: &deaf{}}); err != nil {
				t.Fatal(err)
			}
		}

		after := open("a", true)
		r, err := runner.New(runner.Config{Node: "a", Store: after, Mesh: net, Start: true})
		if err != nil {
			t.Fatal(err)
		}
		net.asker = r
		for _, n := range names {
			r.PeerChanged(mesh.Peer{Node: n, Boot: 1, State: mesh.Alive}, true)
		}
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- r.Run(ctx) }()
		put(after, "new")
		rows := 0
		if snap, err = after.Snapshot(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := snap.Scan("things", nil, func(store.Row, record.Position, int64) error { rows++; return nil }); err != nil {
			t.Fatal(err)
		}
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
		if rows != 2 {
			t.Errorf("%d rows of 2", rows)
		}
		if net.own != 1 {
			t.Errorf("%d peers were asked for the node's rows", net.own)
		}
	})
}
