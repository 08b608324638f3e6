package sqlite

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
)

// nodeBoots is what format 5 knows of the incarnations of a node, by their boots: owned rows up to
// over are deleted, and all changesets up to complete were received.
type nodeBoots struct{ over, evicted, complete uint64 }

// received computes up to where changesets were received without a gap. Shared rows after a gap
// stay, and peers send them again.
func (u *upgrade) received() (starts, nodes dbfile.Batch, err error) {
	known := map[record.Node]nodeBoots{}
	err = u.c.Rows(u.ctx, `SELECT node, closed, evicted, complete FROM _fb_nodes`, nil, func(r []record.Value) error {
		known[record.Node(r[0].Data)] = nodeBoots{uint64(max(r[1].Int, r[2].Int)), uint64(r[2].Int), uint64(r[3].Int)}
		return nil
	})
	if err != nil {
		return starts, nodes, err
	}
	all, err := u.starts()
	if err != nil {
		return starts, nodes, err
	}
	lastID := int64(0)
	at := map[record.Node]record.Position{}
	ids := map[record.Incarnation]int64{}
	gap := map[record.Node]bool{} // an earlier incarnation of the node has a gap
	for _, s := range all {
		n := known[s.at.Node]
		if s.at.Boot <= n.complete {
			s.before = s.head
		}
		starts.Add([]record.Value{record.Of(s.id), record.Of(string(s.at.Node)), record.Of(int64(s.at.Boot)), record.Of(int64(s.at.Bits)),
			record.Of(int64(s.before)), record.Of(int64(min(s.before, s.horizon)))})
		lastID, ids[s.at] = max(lastID, s.id), s.id
		if s.at.Boot <= n.over || gap[s.at.Node] {
			continue
		}
		if s.before > 0 {
			at[s.at.Node] = record.Position{Incarnation: s.at, Sequence: s.before}
		}
		gap[s.at.Node] = s.before < s.head
	}
	for n, k := range known {
		if _, ok := at[n]; ok || k.evicted == 0 {
			continue
		}
		lastID++ // a position above all evictions, the same on every node
		w := record.Incarnation{Node: n, Boot: k.evicted + 1}
		starts.Add([]record.Value{record.Of(lastID), record.Of(string(n)), record.Of(int64(w.Boot)), record.Of(0), record.Of(0), record.Of(0)})
		at[n], ids[w] = record.Position{Incarnation: w}, lastID
	}
	for n, p := range at {
		nodes.Add([]record.Value{record.Of(string(n)), record.Of(ids[p.Incarnation]), record.Of(int64(p.Sequence))})
	}
	return starts, nodes, nil
}

// start5 is an incarnation in format 5.
type start5 struct {
	id           int64
	at           record.Incarnation
	before, head record.Sequence // last changeset before the first gap, and last changeset
	horizon      record.Sequence // tombstone horizon of shared and ranked rows
}

// starts reads the incarnations, those of each node in order.
func (u *upgrade) starts() (out []start5, err error) {
	own, state, err := u.own()
	if err != nil {
		return nil, err
	}
	err = u.c.Rows(u.ctx, `SELECT id, node, boot, bits, received, floors FROM _fb_writers`, nil, func(r []record.Value) error {
		s := start5{id: r[0].Int, at: record.Incarnation{Node: record.Node(r[1].Data), Boot: uint64(r[2].Int), Bits: uint64(r[3].Int)}}
		received, floors := r[4].Data, r[5].Data
		if s.id == own {
			received, floors = state[0].Data, state[len(state)-1].Data
		}
		if s.before, s.head, err = beforeGap([]byte(received)); err != nil {
			return fmt.Errorf("%w: replication state of %v: %w", ErrDamaged, s.at, err)
		}
		s.horizon = floorOf([]byte(floors))
		out = append(out, s)
		return nil
	})
	slices.SortFunc(out, func(a, b start5) int { return a.at.Compare(b.at) })
	return out, err
}

// own reads the state of this node's last incarnation, which format 5 keeps in the newest entry of
// the feed.
func (u *upgrade) own() (id int64, state []record.Value, err error) {
	r, err := u.c.Row(`SELECT own FROM _fb_local_feed ORDER BY sequence DESC LIMIT 1`)
	if err != nil || r == nil {
		return 0, nil, err
	}
	for rest := r[0].Data; rest != "" && err == nil; {
		var v record.Value
		v, rest, err = record.CutValue(rest)
		state = append(state, v)
	}
	if err != nil || len(state) != 6 {
		return 0, nil, fmt.Errorf("%w: the newest change log entry is missing the state of the node that wrote it", ErrDamaged)
	}
	return state[0].Int, state[1:], nil
}

// beforeGap decodes a received set: its last changeset, the number of gaps, and for each gap
// distance and length, as varints. Before is the last changeset before the first gap.
func beforeGap(b []byte) (before, head record.Sequence, err error) {
	var n [3]uint64
	for i := range n {
		v, size := binary.Uvarint(b)
		if size <= 0 {
			return 0, 0, errors.New("the data is truncated")
		}
		if n[i], b = v, b[size:]; i == 1 && v == 0 {
			return record.Sequence(n[0]), record.Sequence(n[0]), nil
		}
	}
	if n[2] == 0 || n[2] > n[0] {
		return 0, 0, errors.New("it contains an invalid range of missing changesets")
	}
	return record.Sequence(n[2] - 1), record.Sequence(n[0]), nil
}

// floorOf decodes the tombstone horizons of format 5, one for each kind, and returns the highest
// for shared and ranked rows.
func floorOf(b []byte) record.Sequence {
	out := uint64(0)
	for kind := 0; len(b) > 0; kind++ {
		v, n := binary.Uvarint(b)
		if n <= 0 {
			break
		}
		if b = b[n:]; kind > 0 {
			out = max(out, v)
		}
	}
	return record.Sequence(out)
}

// withheld converts the withheld records. Owned records have another hash in the new format.
func (u *upgrade) withheld() (out dbfile.Batch, err error) {
	id, err := u.c.Row(`SELECT fleet, cluster FROM _fb_local_identity`)
	if err != nil {
		return out, err
	}
	hasher := record.NewHasher(id[0].Data, id[1].Data)
	err = u.c.Rows(u.ctx, `SELECT foreign_w, w, v, wall, ord, del, hash, tbl, key, kind, cells, reason, detail, since, stub FROM _fb_withheld`, nil, func(r []record.Value) error {
		h := readWithheld(r[1:])
		if h.Kind == record.Owned && h.Deleted || h.Kind == record.Ranked && h.Table == schemaTable5 {
			return nil // deleted owned rows leave no record, and no program reads format 5's definitions any more
		}
		if h.Stub == nil && h.Kind == record.Owned {
			hash := hasher.Hash(h.Record, record.Position{})
			r[6] = record.Of(hash[:])
		}
		if h.Deleted {
			r[5] = record.Of(u.now)
		}
		out.Add(r)
		return nil
	})
	return out, err
}
