package kernel

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replica"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/lab/store/memory"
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
func (l *Shard) Ask(to record.Node, body []byte, answer func(*Shard) []byte, done func([]byte)) {
	w, q := l.Process.World, &question{to, done}
	l.asked = append(l.asked, q)
	wait, came := AskWithin, false
	if !l.send(to, ask, "question", body, func(p *Shard) {
		if came {
			return // a mesh repeats no question
		}
		came = true
		b := answer(p)
		p.send(l.Process.Name, ask, "answer", b, func(*Shard) { l.answered(q, b) })
	}) {
		wait = 0
	}
	w.At(w.Now()+wait, l.Process.Life, func() { l.answered(q, nil) })
}

func (l *Shard) answered(q *question, b []byte) {
	i := slices.Index(l.asked, q)
	if i < 0 {
		return // it came too late
	}
	l.asked = slices.Delete(l.asked, i, i+1)
	q.done(b)
	if l.Store != nil {
		l.pump()
	}
}

// list asks a peer what it has received.
func (l *Shard) list(n record.Node, done func(record.Received, bool)) {
	l.Ask(n, nil, func(p *Shard) []byte { return record.AppendReceived(nil, p.Store.Received()) }, func(b []byte) {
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
func (l *Shard) pages(request []byte) (out [][]byte) {
	q, err := replica.ReadQuestion(request)
	must(err)
	snap, err := l.Store.Snapshot(context.Background())
	must(err)
	defer func() { must(snap.Close()) }()
	a, err := snap.Answer(q)
	must(err)
	for last := false; !last; {
		page, err := a.Next(l.Process.World.Page)
		if last = errors.Is(err, io.EOF); !last {
			must(err)
		}
		out = append(out, l.Process.World.Packing.Answer(replica.NewAnswer(page, last)))
	}
	return out
}

// Collect returns the collector for one answer of a peer.
func (l *Shard) Collect(why store.Purpose) *store.Collector {
	return &store.Collector{Into: l.Store.Receive(why), Limit: l.Process.World.Whole}
}

// Sync requests missing or wrong rows from a peer, and applies them.
func (l *Shard) Sync(from record.Node, q store.Question, why store.Purpose, done func(ok bool)) {
	l.Counts.Syncs++
	into, request := l.Collect(why), replica.AppendQuestion(nil, q)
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
			l.Counts.Failed++
			done(false)
			return
		}
		page, last, err := replica.ReadAnswer(b, l.Process.World.Packing)
		must(err)
		if err = into.Add(context.Background(), page, last); errors.Is(err, memory.ErrFull) {
			take(nil)
			return
		}
		must(err)
		l.Changed("takes a page")
		if last {
			done(true)
			return
		}
		l.Ask(from, nil, next, take)
	}
	l.Ask(from, request, next, take)
}

// Repair compares checksums with a peer, and requests the rows that differ.
func (l *Shard) Repair(n record.Node) {
	if l.Process.World.Mutant == RepairsNot {
		return
	}
	mine, err := l.Store.Sums(context.Background())
	must(err)
	answer := func(p *Shard) []byte {
		sums, err := p.Store.Sums(context.Background())
		must(err)
		return replica.AppendSums(nil, sums)
	}
	l.Ask(n, nil, answer, func(b []byte) {
		if len(b) == 0 {
			return
		}
		theirs, err := replica.ReadSums(b)
		must(err)
		if l.Process.World.Mutant == RepairsBelow {
			theirs.Shared = mine.Shared
		}
		nodes, buckets := replica.Differ(mine, theirs)
		l.repair(n, nodes, buckets)
	})
}

func (l *Shard) repair(n record.Node, nodes []record.Node, buckets []int) {
	switch {
	case len(nodes) > 0 && nodes[0] == l.Process.Name: // the peer repairs its copy
		l.repair(n, nodes[1:], buckets)
	case len(nodes) > 0:
		l.Counts.Repairs++
		from, why := nodes[0], store.Repair
		if _, ok := l.Process.find(from); !ok {
			from, why = n, store.Unite
		}
		l.Sync(from, store.Question{Node: nodes[0]}, why, func(ok bool) {
			if ok {
				l.repair(n, nodes[1:], buckets)
			}
		})
	case len(buckets) > 0:
		l.Counts.Repairs++
		l.Sync(n, store.Question{Buckets: buckets}, store.Repair, func(bool) {})
	}
}
