// Package store defines the interface between replication and the database of a node. Package
// sqlite implements it for real nodes, and package memstore for simulation. The tests of this
// package run on both.
//
// A store guarantees:
//
//   - Update returns only once the write is as durable as configured.
//   - The owned rows of a node are exactly those that the node had at the position that Received
//     returns for it.
//   - A changeset, and the pages of one call of Take, become visible at once.
//   - Of two versions of a shared row the later one stays, in whatever order they arrive.
//   - A record that cannot be shown is withheld, and counts as received.
//
// The subpackages are the real store and its parts:
//
//	sqlite     the store of a real node: one SQLite database
//	merge      decides whether a peer's record is shown, withheld or ignored
//	ddl        decides how and when the tables of users change on a node
//	layout     maps replicated tables to SQLite's tables and statements
//	dbfile     owns a database file: its lock, its connections and its write-ahead log
//	throttle   delays a client that rewrites the same rows too fast
//	spool      holds the rows of a statement, in memory and then in a temporary file
//	onesqlite  makes sure that a process uses only one of the binary's two copies of SQLite
package store

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
)

// Errors a caller branches on.
var (
	ErrClosed   = errors.New("store is closed")
	ErrResync   = errors.New("the change feed cannot resume from this position: read a new snapshot")
	ErrTooLarge = errors.New("over the limit")
	// ErrOvertaken refuses a write to a ranked row that would rank at or below the
	// record that is there: it would never be seen.
	ErrOvertaken = errors.New("the write would have no effect")
	// ErrNotWithheld says that no record with this hash is withheld.
	ErrNotWithheld = errors.New("not withheld")
	// ErrWithheld refuses to release a record that its table still cannot show.
	ErrWithheld = errors.New("stays withheld")
)

// Limits of one transaction of SQL, which is kept in memory until it commits.
const (
	MaxRows  = 100_000  // rows that it touches
	MaxBytes = 64 << 20 // size of these rows, both before and after it
)

// The errors for a transaction beyond these limits. Both wrap ErrTooLarge.
var (
	ErrTooManyRows  = fmt.Errorf("transaction is %w of 100,000 rows%s", ErrTooLarge, inParts)
	ErrTooManyBytes = fmt.Errorf("transaction is %w of 64 MiB of rows%s", ErrTooLarge, inParts)
)

const inParts = "; split it into several transactions, for example: DELETE FROM t WHERE id IN (SELECT id FROM t LIMIT 1000)"

// NotBegunError refuses a write before Begin: the node may not have its own rows yet.
type NotBegunError struct{ Err error }

func (e *NotBegunError) Error() string {
	return "this node cannot write until it has recovered its own rows from a peer: start the peers that may have them. If no peer is left, start this node without seeds"
}

func (e *NotBegunError) Unwrap() error { return e.Err }

// NotOwnerError refuses a write to a row that another node owns.
type NotOwnerError struct {
	Table string
	Key   []record.Value
	Owner string      // who owns the row
	Node  record.Node // who tried
}

func (e *NotOwnerError) Error() string {
	return fmt.Sprintf("table %s: row %v belongs to %q; node %q can write only its own rows", e.Table, e.Key, e.Owner, e.Node)
}

// Row is the values of one row: the key columns, then the others, in the order of schema.Table.
type Row []record.Value

// Tx is a write transaction of this node. It is valid until the function that got it returns.
type Tx interface {
	// Get returns the visible row with this key.
	Get(table string, key ...record.Value) (Row, bool, error)
	// Scan calls fn for each visible row whose key begins with prefix, in key
	// order, until fn returns an error.
	Scan(table string, prefix []record.Value, fn func(Row) error) error
	// Put writes a whole row.
	Put(table string, row Row) error
	// Delete removes a row. It is no error if there is none. A ranked row comes back with a
	// higher rank, or with any rank once its tombstone is dropped.
	Delete(table string, key ...record.Value) error
}

// Commit is the result of Update.
type Commit struct {
	Point    record.Position   // last changeset that was written; zero if nothing changed
	Delayed  time.Duration     // how long the write waited because the node was over its budget
	Standing []record.Position // if nothing changed: nodes that have reached these positions have the same rows
	Records  int               // how many rows changed
}

// Change is a change of one visible row. Old is nil if there was no row before, and New if there
// is none after. A feed that reads old entries from disk returns the current row as New.
type Change struct {
	Table    string
	Key      record.Key
	Old, New Row
	OldKnown bool            // Old was looked up; else it is nil
	Point    record.Position // changeset that wrote New
	Wall     int64           // Unix milliseconds of that changeset
}

// Entry is one step of a feed: the changes of a changeset, or those of a sync.
type Entry struct {
	Position Position
	Point    record.Position // the changeset; zero for a sync
	Changes  []Change
}

// Position is a place in a store's feed, from which a consumer reads on. Clients treat it as
// opaque.
type Position struct {
	Node     record.Node
	Boot     uint64
	Bits     uint64
	Sequence uint64
}

// Feed reads entries in the order of their commits, each once. If a consumer has fallen behind
// what the store keeps, it gets ErrResync. It then reads a snapshot, and opens a new feed from
// there.
type Feed interface {
	// Next returns the next entries. It waits until there is at least one.
	Next(ctx context.Context) ([]Entry, error)
	Close() error
}

// Withheld is a record that was received and that its table cannot show.
type Withheld struct {
	Table  string // name; the id in hex if the table is unknown
	Key    record.Key
	Point  record.Position
	Hash   record.Hash
	Reason Reason
	Detail string
	Since  time.Time
	Stub   bool // its cells were discarded
	Size   int  // in bytes
}

// Reason is why a record is withheld.
type Reason string

// The reasons. Records that are withheld for schema, clock, constraint or panic are checked
// again when the schema changes, when the store opens, and when an operator releases them.
const (
	ReasonSchema     Reason = "schema"     // its table is unknown
	ReasonClock      Reason = "clock"      // its timestamp is beyond the year 3000, which no clock shows
	ReasonConstraint Reason = "constraint" // it violates a constraint or a column type
	ReasonOwner      Reason = "owner"      // a node wrote a row of another node; it is never shown, and only a stub is kept
	ReasonPanic      Reason = "panic"      // the program panicked while it applied the record
	ReasonCrash      Reason = "crash"      // the process ended twice while it applied the record; tried again by another version of the program, and every hour
	ReasonLate       Reason = "late"       // it is older than a delete that was forgotten; no peer gets it, and a release writes it anew
)

// Reasons lists all reasons.
var Reasons = [...]Reason{ReasonSchema, ReasonClock, ReasonConstraint, ReasonOwner, ReasonPanic, ReasonCrash, ReasonLate}

// Snapshot is a consistent view of a store. Close it soon: until then the write-ahead log
// keeps growing.
type Snapshot interface {
	// Position returns where a feed continues after this view.
	Position() Position
	// Tables returns the replicated tables of this view.
	Tables() []schema.Table
	// Received returns the changesets that this view includes.
	Received() (record.Received, error)
	// Scan calls fn for each visible row whose key begins with prefix, in key order. It also
	// passes the changeset that wrote the row, and the wall time of that in Unix milliseconds.
	// Both are zero for an owned row, which is as of the position that Received has of its node.
	Scan(table string, prefix []record.Value, fn func(row Row, at record.Position, wall int64) error) error
	// Lookup calls fn with the index and the visible row of each key that has one. keys has the
	// columns of one key after the other. fn may keep the row's values, but not the slice.
	Lookup(table string, keys []record.Value, fn func(i int, row Row) error) error
	// Withheld lists the records that were received and are not visible.
	Withheld() ([]Withheld, error)
	// Answer begins to answer the question of a peer.
	Answer(q Question) (Answer, error)
	Close() error
}

// Store is the database of a node, or of one shard of it. Safe for concurrent use.
type Store interface {
	// Tables returns the replicated tables.
	Tables() []schema.Table
	// Incarnation returns the incarnation under which this node writes. It changes while the
	// node runs if a peer turns out to have a later copy of the node's rows: see Begin.
	Incarnation() record.Incarnation
	// Update runs fn as one transaction, and returns once it is durable. If fn returns an error,
	// nothing is written. Rows that fn leaves as they were are not written; if there are no
	// others, Commit.Point is zero. The rows must fit into one changeset, so peers see them at
	// once. Update waits for Begin.
	Update(ctx context.Context, fn func(Tx) error) (Commit, error)
	// Snapshot opens a consistent view of all rows.
	Snapshot(ctx context.Context) (Snapshot, error)
	// Feed returns the entries after a position, which comes from a snapshot or an earlier
	// entry. It works across restarts of the store. It returns ErrResync if the entries are no
	// longer kept, or if the position is of another store.
	Feed(from Position) (Feed, error)
	Replica
	Close() error
}
