package store

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"time"

	"github.com/zeebo/blake3"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// Replica is the part of a store that replication uses.
type Replica interface {
	// Received returns what the store has received. Callers must not change it.
	Received() record.Received
	// At is Received().At(n), without a copy of the other nodes' positions.
	At(n record.Node) record.Position
	// Reach waits until the store has received all of want.
	Reach(ctx context.Context, want record.Received) error
	// Begin lets this node write, under an incarnation above known and above all that the store
	// has of the node. If Receive has got a later copy of the node's own rows than the disk had,
	// Begin first puts that in place. After Begin, the node's own rows are never replaced: if a
	// peer has a later copy, the store takes a new incarnation above that.
	Begin(ctx context.Context, known record.Position) error
	// OnCommit sets the function that gets each changeset written here, in order and right after
	// its commit. Fn must not block, because all writes wait for it.
	OnCommit(fn func(record.Changeset))
	// Push applies changesets that peers have pushed, in order, and returns the outcome of each.
	// An error means that the store itself failed or was closed. Changesets without an outcome
	// have to be fetched again then.
	Push(ctx context.Context, cs []record.Changeset) ([]Outcome, error)
	// Receive returns a receiver for the answer of a peer.
	Receive(why Purpose) Receiver
	// Evict removes all owned rows of a node. It returns the position of the eviction, which is
	// above known and above all that the store has of the node.
	Evict(ctx context.Context, node record.Node, known record.Position) (record.Position, error)
	// Forget drops up to limit tombstones that arrived before a time, and returns how many it
	// dropped. Only time during which the store was open counts: see [Age]. Call it every minute.
	Forget(ctx context.Context, before time.Time, limit int) (int, error)
	// ForgetNodes drops entries of evicted nodes and old incarnations, if there are more than
	// most. Met lists the other running nodes of which this one has received everything: see
	// [record.Received.Forget].
	ForgetNodes(ctx context.Context, most int, met ...record.Node) error
	// Sums returns hashes of all rows, to compare them with those of a peer.
	Sums(ctx context.Context) (Sums, error)
}

// Outcome says what Push did with a changeset.
type Outcome struct {
	Status   Status
	Withheld int   // how many of its records cannot be shown
	Err      error // why it was refused; nil for any other status
}

// Status is the outcome of a changeset.
type Status int

// The outcomes.
const (
	Applied Status = iota + 1
	Known          // it was received before
	Early          // an earlier changeset of its node is missing
	Refused        // it is malformed, or too much of its node is withheld: see Err
)

// Question asks a peer for all that it has beyond Have. If Node or Buckets is set, it asks for
// those rows alone, whatever the asker has.
type Question struct {
	Have    record.Received
	Node    record.Node // owned rows of this node
	Buckets []int       // shared rows of these buckets: see BucketOf
}

// Repairs reports whether q asks for certain rows, whatever the asker has.
func (q Question) Repairs() bool { return q.Node != "" || len(q.Buckets) > 0 }

// Answer is the answer to a question, read from one snapshot. It comes in pages, which the asker
// applies in their order.
type Answer interface {
	// Next returns the next page, of about limit bytes, and io.EOF after the last.
	Next(limit int) (Page, error)
}

// Page is a part of an answer. The asker applies its fields in this order. So once it has the
// position of a node, it has received all shared rows that the node wrote before.
type Page struct {
	Shared  []record.Changeset // shared rows and tombstones, in the changesets that wrote them
	Kept    []record.Hash      // HashOfRow and HashOfKey of every shared row that the peer has, if Covered.Listed
	Covered *Covered           // comes after the last shared row; nil before
	Log     []record.Changeset // changesets as they were pushed
	Sets    []Set              // owned rows
}

// HashOfRow identifies one version of a shared row: its table, its key, and the changeset that
// wrote it.
func HashOfRow(t record.TableID, k record.Key, at record.Position) record.Hash {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, 128), uint64(t))
	all := blake3.Sum256(append(record.AppendPosition(b, at), k...))
	return record.Hash(all[:16])
}

// HashOfKey says in Page.Kept that the peer has some version of a row. It is listed only for an asker
// that has writes which the peer lacks.
func HashOfKey(t record.TableID, k record.Key) record.Hash { return HashOfRow(t, k, record.Position{}) }

// Covered ends the shared part of an answer: the asker has received what Shared covers.
type Covered struct {
	Shared  record.Vector
	Horizon record.Vector // tombstone horizon: the last changesets whose tombstones the peer has dropped
	Listed  bool          // the asker was below the horizon: it drops rows that Shared covers and that are not in Kept
}

// Set is a part of the owned rows of a node, as of a position.
type Set struct {
	At      record.Position
	Records []record.Record
	Last    bool // this part completes the set
}

// Check reports whether s is malformed. A set without a node has no rows: see
// [record.Received].
func (s Set) Check() error {
	n := s.At.Incarnation.Node
	if n == "" && s.At.Evicted() && s.At.Incarnation.Boot <= record.MaxBoot && len(s.Records) == 0 {
		return nil
	}
	err := record.Changeset{Incarnation: s.At.Incarnation, Sequence: max(s.At.Sequence, 1), Records: s.Records}.Check()
	for _, r := range s.Records {
		if r.Kind != record.Owned || r.Deleted || r.ForeignOwner(s.At.Incarnation) {
			return fmt.Errorf("rows of node %s: record %q is not a row that this node owns", n, r.Key)
		}
	}
	return err
}

// Purpose says how a store applies an answer.
type Purpose int

// The purposes.
const (
	Sync   Purpose = iota // add what the peer has beyond this node
	Repair                // replace damaged rows by those of the peer
	Unite                 // merge the peer's copy of a node's rows with this one, as their owner cannot be asked
)

// Receiver applies the pages of an answer, which a [Collector] gives it. It keeps owned rows in
// memory until their set is complete. Not safe for concurrent use.
type Receiver interface {
	// Take applies the next pages in one transaction.
	Take(ctx context.Context, pages ...Page) error
}

// Buckets is the number of parts in which nodes compare their shared rows.
const Buckets = 256

// BucketOf returns the bucket of a shared row.
func BucketOf(t record.TableID, k record.Key) int {
	h := fnv.New32a()
	_, _ = h.Write([]byte(k))
	return int(h.Sum32()^uint32(t)) % Buckets
}

// Sums are the fingerprints of all rows of a store. Two nodes that have received the same have
// equal sums, unless one of them is damaged.
type Sums struct {
	Nodes  map[record.Node]NodeSum     // owned rows
	Shared record.Vector               // which shared rows had been received
	Rows   [Buckets]record.Fingerprint // shared rows, by bucket
}

// NodeSum is the fingerprint of a node's owned rows, as of a position.
type NodeSum struct {
	At  record.Position
	Sum record.Fingerprint
}
