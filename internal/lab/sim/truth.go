package sim

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

// place is one row of one table.
type place struct {
	table record.TableID
	key   record.Key
}

// written is a record of a shared row, or its tombstone.
type written struct {
	rec  record.Record
	at   record.Position
	rank record.Rank
}

func (a written) beats(b written) bool { return record.Wins(a.rank, b.rank) }

// rows are the cells of a node's owned rows.
type rows map[place]string

// String names the rows, with their cells in hex.
func (r rows) String() string {
	var out []string
	for p, cells := range r {
		key, _ := p.key.Columns()
		out = append(out, fmt.Sprintf("%v %x", key, cells))
	}
	slices.Sort(out)
	return strings.Join(out, ", ")
}

// history is everything that was ever written in one shard of a cluster. Checks compare the
// nodes with it.
type history struct {
	cluster  string // its name in the configuration of stores
	shard    string
	tables   []schema.Table
	nodes    map[record.Node]*author
	was      map[record.Position]rows // all states of each node's owned rows, by position
	acks     map[place][]written      // acknowledged versions of each shared row, the highest first
	aside    map[dot]bool             // writes that a node has set aside for an operator
	forgot   []record.Vector          // version vectors of nodes when they forgot evicted ones
	unheard  map[record.Position]bool // changesets that such a vector covers, although the node never received them
	pushed   []record.Changeset       // changesets that may still be delivered
	damaged  bool
	mistakes bool // nodes were evicted that still run
}

// dot identifies one version of a shared row.
type dot struct {
	place
	at record.Position
}

// author is the state of one writing node.
type author struct {
	wrote    rows // its latest rows
	replaced bool // its disk was replaced since its last start
	lost     bool // its disk was replaced at some time
	forked   bool // its clock was behind, so its incarnation is lower than an earlier one
}

func newHistory(cluster, shard string, tables []schema.Table) *history {
	return &history{
		cluster: cluster, shard: shard, tables: tables, nodes: map[record.Node]*author{}, was: map[record.Position]rows{{}: {}},
		acks: map[place][]written{}, aside: map[dot]bool{}, unheard: map[record.Position]bool{},
	}
}

func (m *history) author(n record.Node) *author {
	if m.nodes[n] == nil {
		m.nodes[n] = &author{wrote: rows{}}
	}
	return m.nodes[n]
}

// wrote adds a changeset to the history, before its write is acknowledged.
func (m *history) wrote(f *simulation, c record.Changeset) error {
	at, a := c.Position(), m.author(c.Incarnation.Node)
	if _, twice := m.was[at]; twice {
		return fmt.Errorf("%v was written before", at)
	}
	before, ok := m.was[c.Before()]
	if !ok && c.Before().Sequence > 0 {
		return fmt.Errorf("%v follows %v, which nobody wrote", at, c.Before())
	}
	if !ok {
		before = rows{} // other nodes have forgotten this one and its eviction
	}
	m.pushed = append(m.pushed, c)
	m.unheard[at] = slices.ContainsFunc(m.forgot, func(v record.Vector) bool { return v.Covers(at) })
	if c.Sequence == 0 {
		m.was[at] = rows{}
		return nil
	}
	if c.Sequence == 1 && len(c.Records) == 0 {
		m.opened(f, a, at, before)
	}
	now := maps.Clone(before)
	for _, r := range c.Records {
		p := place{r.Table, r.Key}
		switch {
		case r.Kind != record.Owned:
			m.acknowledged(p, written{r, at, r.Rank(at)})
		case r.Deleted:
			delete(now, p)
			delete(a.wrote, p)
		default:
			now[p], a.wrote[p] = string(r.Cells), string(r.Cells)
		}
	}
	m.was[at] = now
	return nil
}

// opened is called for the first changeset of each start. If the node's disk was replaced, it
// has lost the rows that no peer had.
func (m *history) opened(f *simulation, a *author, at record.Position, before rows) {
	if a.replaced || a.forked {
		if maps.Equal(before, a.wrote) {
			f.hit(HitBack)
		} else {
			f.hit(HitGone)
		}
		a.wrote = maps.Clone(before)
	}
	a.replaced, a.forked = false, false
	for p := range m.was {
		a.forked = a.forked || p.Incarnation.Node == at.Incarnation.Node && at.Before(p) && !p.Evicted()
	}
}

func (m *history) acknowledged(p place, w written) {
	i, _ := slices.BinarySearchFunc(m.acks[p], w, func(a, b written) int { return strings.Compare(string(b.rank), string(a.rank)) })
	m.acks[p] = slices.Insert(m.acks[p], i, w)
}

// placeOf returns the row of a withheld record, whose table may be named by its id.
func (m *history) placeOf(h store.Withheld) place {
	i := slices.IndexFunc(m.tables, func(t schema.Table) bool { return h.Table == t.Name || h.Table == fmt.Sprintf("%016x", uint64(t.ID)) })
	return place{m.tables[i].ID, h.Key}
}

// forgottenNodes notes the writes that a node had not received when it forgot evicted nodes.
// Writes of a newcomer must not be among them, unless a node was evicted by mistake or this
// node lost its disk.
func (m *history) forgottenNodes(before, after *view) error {
	m.forgot = append(m.forgot, after.have.Shared)
	m.mistakes = m.mistakes || m.author(after.replica.proc.Name).lost
	for _, acks := range m.acks {
		for _, w := range acks {
			if !after.covers(w.at) || before.covers(w.at) {
				continue
			}
			m.unheard[w.at] = true
			if by := after.replica.fleet.named[string(w.at.Incarnation.Node)]; !m.mistakes && by.joinsLate() && !m.author(by.Name).lost {
				return fmt.Errorf("%s forgets nodes, and takes %v of a newcomer for received", after.replica.ID(), w.at)
			}
		}
	}
	return nil
}

// view is the content of a replica, withheld records included.
type view struct {
	replica *replica
	have    record.Received
	owned   map[record.Node]rows
	shared  map[place]written // tombstones included
}

func (v *view) covers(at record.Position) bool {
	return v.have.Shared.Covers(v.replica.fleet.opts.Mutant.Origin(at))
}

// look reads the content of a replica in the way in which peers receive it. Callers must not
// modify the result.
func (r *replica) look() *view {
	if r.content == nil {
		r.content = r.viewOf(r.Store)
	}
	return r.content
}

var allBuckets = func() (all []int) {
	for i := range store.Buckets {
		all = append(all, i)
	}
	return all
}()

func (r *replica) viewOf(s store.Store) *view {
	snap, err := s.Snapshot(context.Background())
	must(err)
	defer func() { must(snap.Close()) }()
	v := &view{replica: r, owned: map[record.Node]rows{}, shared: map[place]written{}}
	v.have, err = snap.Received()
	must(err)
	each(snap, store.Question{Buckets: allBuckets}, -1, 1<<20, func(p store.Page) {
		for _, c := range p.Shared {
			for _, rec := range c.Records {
				w, at := written{rec, c.Position(), rec.Rank(c.Position())}, place{rec.Table, rec.Key}
				if w.beats(v.shared[at]) {
					v.shared[at] = w
				}
			}
		}
	})
	withheld, err := snap.Withheld()
	must(err)
	for _, h := range withheld {
		if h.Reason == store.ReasonLate {
			r.history.aside[dot{r.history.placeOf(h), h.Point}] = true
		}
	}
	for n := range v.have.Nodes {
		if n == "" {
			continue // stands for all nodes that were forgotten
		}
		of := rows{}
		each(snap, store.Question{Node: n}, -1, 1<<20, func(p store.Page) {
			for _, s := range p.Sets {
				for _, rec := range s.Records {
					of[place{rec.Table, rec.Key}] = string(rec.Cells)
				}
			}
		})
		v.owned[n] = of
	}
	return v
}

// each calls fn with the pages of an answer, each of about size bytes. It stops after so many
// pages; a negative number means all.
func each(snap store.Snapshot, q store.Question, pages, size int, fn func(store.Page)) {
	a, err := snap.Answer(q)
	for ; err == nil; pages-- {
		if pages == 0 {
			return
		}
		var p store.Page
		if p, err = a.Next(size); err == nil {
			fn(p)
		}
	}
	if !errors.Is(err, io.EOF) {
		panic(err)
	}
}

func must(err error) {
	if err != nil {
		panic(err) // only for a mistake in this package
	}
}
