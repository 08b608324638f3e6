package kernel

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
)

// question is a question that has no answer yet.
type question struct {
	to   record.Node
	done func([]byte)
}

// AskWithin is how long a question waits for its answer.
const AskWithin = 10 * time.Second

// Ask sends a question to a peer, whose shard answers it. Done is called once, with the answer,
// or with nil if none comes in time. It is not called if this process ends first.
func (s *Shard) Ask(to record.Node, body []byte, answer func(*Shard) []byte, done func([]byte)) {
	w, q := s.Process.World, &question{to, done}
	s.asked = append(s.asked, q)
	wait, came := AskWithin, false
	if !s.send(to, ask, "question", body, func(p *Shard) {
		if came {
			return // a mesh repeats no question
		}
		came = true
		b := answer(p)
		p.send(s.Process.Name, ask, "answer", b, func(*Shard) { s.answered(q, b) })
	}) {
		wait = 0
	}
	w.At(w.Now()+wait, s.Process.Life, func() { s.answered(q, nil) })
}

func (s *Shard) answered(q *question, b []byte) {
	i := slices.Index(s.asked, q)
	if i < 0 {
		return // it came too late
	}
	s.asked = slices.Delete(s.asked, i, i+1)
	q.done(b)
	if s.Store != nil {
		s.pump()
	}
}

// list asks a peer what it has received.
func (s *Shard) list(n record.Node, done func(record.Received, bool)) {
	s.Ask(n, nil, func(p *Shard) []byte { return record.AppendReceived(nil, p.Store.Received()) }, func(b []byte) {
		if len(b) == 0 {
			done(record.Received{}, false)
			return
		}
		have, _, err := record.ReadReceived(b)
		must(err)
		done(have, true)
	})
}

// pages returns the frames that answer a peer's request for rows.
func (s *Shard) pages(request []byte) (out [][]byte) {
	q, err := replication.ReadQuestion(request)
	must(err)
	snap, err := s.Store.Snapshot(context.Background())
	must(err)
	defer func() { must(snap.Close()) }()
	a, err := snap.Answer(q)
	must(err)
	for last := false; !last; {
		page, err := a.Next(s.Process.World.Page)
		if last = errors.Is(err, io.EOF); !last {
			must(err)
		}
		out = append(out, s.Process.World.Packing.Answer(replication.NewAnswer(page, last)))
	}
	return out
}

// Collect returns the collector for one answer of a peer.
func (s *Shard) Collect(why store.Purpose) *store.Collector {
	return &store.Collector{Into: s.Store.Receive(why), Limit: s.Process.World.Whole}
}

// Sync requests missing or wrong rows from a peer, and applies them.
func (s *Shard) Sync(from record.Node, q store.Question, why store.Purpose, done func(ok bool)) {
	s.Counts.Syncs++
	into, request := s.Collect(why), replication.AppendQuestion(nil, q)
	var pages [][]byte // of the answer, not sent yet
	var take func([]byte)
	next := func(p *Shard) []byte {
		if pages == nil {
			pages = p.pages(request)
		}
		b := pages[0]
		pages = pages[1:]
		return b
	}
	take = func(b []byte) {
		if len(b) == 0 {
			s.Counts.Failed++
			done(false)
			return
		}
		page, last, err := replication.ReadAnswer(b, s.Process.World.Packing)
		must(err)
		if err = into.Add(context.Background(), page, last); errors.Is(err, memstore.ErrFull) {
			take(nil)
			return
		}
		must(err)
		s.Changed("takes a page")
		if last {
			done(true)
			return
		}
		s.Ask(from, nil, next, take)
	}
	s.Ask(from, request, next, take)
}

// Repair compares checksums with a peer, and requests the rows that differ.
func (s *Shard) Repair(n record.Node) {
	if s.Process.World.Mutant == RepairsNot {
		return
	}
	mine, err := s.Store.Sums(context.Background())
	must(err)
	answer := func(p *Shard) []byte {
		sums, err := p.Store.Sums(context.Background())
		must(err)
		return replication.AppendSums(nil, sums)
	}
	s.Ask(n, nil, answer, func(b []byte) {
		if len(b) == 0 {
			return
		}
		theirs, err := replication.ReadSums(b)
		must(err)
		if s.Process.World.Mutant == RepairsBelow {
			theirs.Shared = mine.Shared
		}
		nodes, buckets := replication.Differ(mine, theirs)
		s.repair(n, nodes, buckets)
	})
}

func (s *Shard) repair(n record.Node, nodes []record.Node, buckets []int) {
	switch {
	case len(nodes) > 0 && nodes[0] == s.Process.Name: // the peer repairs its copy
		s.repair(n, nodes[1:], buckets)
	case len(nodes) > 0:
		s.Counts.Repairs++
		from, why := nodes[0], store.Repair
		if _, ok := s.Process.find(from); !ok {
			from, why = n, store.Unite
		}
		s.Sync(from, store.Question{Node: nodes[0]}, why, func(ok bool) {
			if ok {
				s.repair(n, nodes[1:], buckets)
			}
		})
	case len(buckets) > 0:
		s.Counts.Repairs++
		s.Sync(n, store.Question{Buckets: buckets}, store.Repair, func(bool) {})
	}
}
