package corrosion

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
)

// digest is the hash of a row. Zero stands for no row.
type digest int64

// agreement is what the followers at a node remember of one row, whatever their direction. The
// zero value says that neither side had the row.
type agreement struct {
	row digest // the row when both sides were last equal

	// A write to Corrosion cannot share a transaction with its record. So it is announced
	// first. While sending is set, Corrosion may or may not have received sent.
	sending bool
	sent    digest

	// Timestamp is the time of the record in Unix nanoseconds. A follower replaces only the
	// record that it has read, so several followers can run at once.
	timestamp int64
}

// has reports whether a row is the agreed one, or the one on its way to Corrosion.
func (a agreement) has(d digest) bool { return d == a.row || a.sending && d == a.sent }

// next returns a record that replaces a.
func (a agreement) next(row digest) agreement {
	return agreement{row: row, timestamp: max(a.timestamp+1, time.Now().UnixNano())}
}

// tombstoneTime is how long the record of a deleted row stays. It outlasts every batch that has
// read the row before it existed.
const tombstoneTime = time.Hour

func (a agreement) expired() bool {
	return a.row == 0 && !a.sending && time.Since(time.Unix(0, a.timestamp)) > tombstoneTime
}

// agreedPrefix begins the names of the local tables that hold agreements.
const agreedPrefix = "_agreed_"

// agreements is the local table of the node with the agreements of one followed table. Immutable.
type agreements struct{ table }

func newAgreements(node database, name string) *agreements {
	d := &definition{name: agreedPrefix + name, key: []string{"key"}}
	return &agreements{table{db: node, definition: d, columns: []string{"key", "row", "sent", "stamp"}, keys: 1}}
}

func (t *agreements) create() statement {
	return sqlOf("CREATE TABLE IF NOT EXISTS " + t.name() +
		" (key BLOB NOT NULL PRIMARY KEY, row INTEGER NOT NULL, sent INTEGER, stamp INTEGER NOT NULL) WITHOUT ROWID")
}

func (k key) blob() record.Value { return record.Value{Type: record.Blob, Data: string(k)} }

func addAgreement(to map[key]agreement, cells []record.Value) {
	to[key(cells[0].Data)] = agreement{digest(cells[1].Int), cells[2].Type != record.Null, digest(cells[2].Int), cells[3].Int}
}

// all returns every agreement. A nil table has none.
func (t *agreements) all(ctx context.Context) (map[key]agreement, error) {
	out := map[key]agreement{}
	if t == nil {
		return out, nil
	}
	return out, t.scan(ctx, func(rows [][]record.Value) error {
		for _, r := range rows {
			addAgreement(out, r)
		}
		return nil
	})
}

// some returns the agreements of some rows. A nil table has none.
func (t *agreements) some(ctx context.Context, keys []key) (map[key]agreement, error) {
	out := map[key]agreement{}
	if t == nil {
		return out, nil
	}
	wrapped := make([]key, len(keys))
	for i, k := range keys {
		wrapped[i] = keyOf([]record.Value{k.blob()})
	}
	rows, err := t.lookup(ctx, wrapped)
	for _, r := range rows {
		addAgreement(out, r.cells)
	}
	return out, err
}

// holds returns the condition that a is the current record of a row.
func (t *agreements) holds(k key, a agreement) statement {
	return sqlOf("coalesce((SELECT stamp FROM "+t.name()+" WHERE key = ?), 0) = ?", k.blob(), record.Int(a.timestamp))
}

// replace returns the statement that replaces the record old. It ends in a condition.
func (t *agreements) replace(k key, old, next agreement) statement {
	var sent record.Value
	if next.sending {
		sent = record.Int(int64(next.sent))
	}
	s := sqlOf("REPLACE INTO "+t.name()+" SELECT ?, ?, ?, ? WHERE ", k.blob(), record.Int(int64(next.row)), sent, record.Int(next.timestamp))
	s.join(t.holds(k, old))
	return s
}

func (t *agreements) forget(k key, a agreement) statement {
	return sqlOf("DELETE FROM "+t.name()+" WHERE key = ? AND stamp = ?", k.blob(), record.Int(a.timestamp))
}

// hasher computes digests from the columns that both sides store. It leaves out values that
// are their column's default, so a new column changes no digest.
type hasher []hashedColumn

type hashedColumn struct {
	name     record.Value
	at       int // in the rows of the pair
	fallback record.Value
}

func newHasher(p pair) (h hasher) {
	defaults := map[string]record.Value{}
	tables, _ := sqlfile.ParseSQL(p.node().definition.sql) // a local table may break the rules, and then has no defaults
	for _, t := range tables {
		for _, c := range t.Columns {
			defaults[c.Name] = c.Default
		}
	}
	for i, name := range p.from.columns {
		if !p.from.definition.column(name).generated && !p.to.definition.column(name).generated {
			h = append(h, hashedColumn{record.Of(schema.Lower(name)), i, defaults[schema.Lower(name)]})
		}
	}
	slices.SortFunc(h, func(a, b hashedColumn) int { return strings.Compare(a.name.Data, b.name.Data) })
	return h
}

// digest hashes a row. Digests are stored, so their computation must not change.
func (h hasher) digest(row []record.Value) digest {
	if row == nil {
		return 0
	}
	b := make([]byte, 0, 512)
	for _, c := range h {
		if !row[c.at].Equal(c.fallback) {
			b = record.AppendValue(record.AppendValue(b, c.name), row[c.at])
		}
	}
	sum := sha256.Sum256(b)
	return digest(binary.BigEndian.Uint64(sum[:]) | 1)
}

// Without agreements, a row that one side has deleted looks like one that the other has inserted. So before the
// first write through a filter, a follower checks whether agreements were lost. A mark among them says that it has.

// inDoubt is the agreed digest of a row that only one side had when the agreements were lost. No row has this
// digest, so no follower copies the row or its absence.
const inDoubt digest = 2

// checkRecord marks the rows that are in doubt, unless that was done for this filter.
func (s *sender) checkRecord(ctx context.Context) error {
	mark := key("\xff" + s.from.filter) // no row has such a key
	marked, err := s.agreed.some(ctx, []key{mark})
	if err != nil || len(marked) > 0 {
		return err
	}
	doubtful, err := s.doubtfulRows(ctx)
	if err != nil {
		return err
	}
	var writes []write
	for _, k := range doubtful {
		writes = append(writes, write{k, []statement{s.agreed.replace(k, agreement{}, agreement{}.next(inDoubt))}})
	}
	writes = append(writes, write{mark, []statement{s.agreed.replace(mark, agreement{}, agreement{timestamp: math.MaxInt64})}}) // it never expires
	_, err = s.send(ctx, &s.agreed.table, writes)
	return err
}

// doubtfulRows returns the rows that only one side has, if agreements were lost: both sides have rows, and
// there is no agreement at all, or none for a row that both have.
func (p pair) doubtfulRows(ctx context.Context) (doubtful []key, err error) {
	d, err := p.diff(ctx, func() error { return nil })
	if err != nil || d.sourceRows == 0 || d.targetRows == 0 {
		return nil, err
	}
	agreed, err := p.agreed.db.query(ctx, sqlOf("SELECT 1 FROM "+p.agreed.name()+" WHERE row & 1 OR sent NOT NULL LIMIT 1"))
	if err != nil {
		return nil, err
	}
	lost := len(agreed) == 0
	for batch := range keyBatches(slices.Concat(d.extra, d.stale, d.unrecorded)) {
		rows, err := p.read(ctx, batch, nil)
		if err != nil {
			return nil, err
		}
		for _, row := range rows {
			switch {
			case row.agreed != agreement{}:
			case row.source.cells != nil && row.target.cells != nil:
				lost = true
			default:
				doubtful = append(doubtful, row.key)
			}
		}
	}
	if !lost {
		return nil, nil
	}
	return doubtful, nil
}
