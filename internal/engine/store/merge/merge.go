// Package merge decides what a node does with each record that a peer sends: show
// it, withhold it, or ignore it. It reads and writes nothing. A store finds out the
// facts, asks [Decide], and carries out the verdict, so all stores follow the same
// rules. The comment of package replication says why each rule exists.
package merge

import (
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

// Incoming is a record that a peer sent, with what the store knows about it.
type Incoming struct {
	Record record.Record
	At     record.Position // the changeset that wrote it

	// Received says that the version vector covers At, and that this is no repair.
	Received bool
	// Refusal is why the table cannot show the record; empty if it can.
	Refusal store.Reason
	// Completes says that a stub of this very record is withheld, and that this is
	// the whole record.
	Completes bool
	// Old says that the version vector does not cover At, and that a dropped tombstone may
	// be later than the record: see [record.Vector.MayHaveDeleted].
	Old bool
}

// Existing is what the store has for the key of an incoming record.
type Existing struct {
	Visible  record.Rank // of the row that the table shows, or of its tombstone; empty for neither
	Withheld record.Rank // of the record that is withheld; empty for none
	Live     bool        // the later of these two is a row, and no tombstone
}

// Action is what the store does with a record.
type Action int

// The actions.
const (
	Ignore   Action = iota // nothing changes
	Show                   // the table shows the row, or drops it for a tombstone
	Withhold               // the record is kept beside the table, which stays as it is
	Stub                   // only a stub is kept, beside what other records there are of the key
	SetAside               // the record is kept for an operator alone: peers and hashes do not get it
)

// Verdict is the decision on one record.
type Verdict struct {
	Action Action
	// Reason is why the record cannot be shown; empty if it can. It is set for an
	// ignored record too, unless that was received before.
	Reason store.Reason
	// Supersedes says that a record which is withheld for the key, if there is one,
	// is older than this one and goes.
	Supersedes bool
}

// Decide returns the verdict on a record.
//
// The latest copy of an owned row counts, whatever its rank. Of a shared or ranked
// row the record with the highest rank counts. If that cannot be shown, it is
// withheld, and the table goes on to show the highest record that can be. An old
// record may replace a row, but does not create one: that row may have been deleted since.
func Decide(in Incoming, here Existing) Verdict {
	owned := in.Record.Kind == record.Owned
	switch {
	case in.Received && !owned:
		return Verdict{}
	case in.Record.ForeignOwner(in.At.Incarnation):
		return Verdict{Action: Stub, Reason: store.ReasonOwner}
	}
	v := Verdict{Reason: in.Refusal, Supersedes: true}
	if !owned {
		rank := in.Record.Rank(in.At)
		if !record.Wins(rank, here.Visible) {
			return Verdict{Reason: in.Refusal}
		}
		if in.Old && (!here.Live || record.Wins(here.Withheld, rank)) {
			return Verdict{Action: SetAside, Reason: store.ReasonLate}
		}
		v.Supersedes = record.Wins(rank, here.Withheld) || in.Completes
	}
	switch {
	case in.Refusal == "":
		v.Action = Show
	case v.Supersedes:
		v.Action = Withhold
	}
	return v
}

// Listed decides about a record that the store has, when a peer has listed its shared rows in kept.
// The store keeps the record (Show), drops it (Ignore), or sets it aside as the peer would.
func Listed(r record.Record, at record.Position, peer store.Covered, kept map[record.Hash]bool) Action {
	switch {
	case kept[store.HashOfRow(r.Table, r.Key, at)]:
	case peer.Shared.Covers(at):
		return Ignore
	case peer.Horizon.MayHaveDeleted(r) && !kept[store.HashOfKey(r.Table, r.Key)]:
		return SetAside
	}
	return Show
}
