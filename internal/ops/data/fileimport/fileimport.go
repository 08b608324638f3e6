// Package fileimport writes the rows of a file into existing tables. It reads the
// file twice. First it reports every row that the table cannot accept, with its
// place and the reason. Then it writes the other rows in batches; each batch is
// one transaction and fits into one changeset. Writing an unchanged row again
// has no effect, so an interrupted load can simply be repeated.
//
// An [Importer] does this for a file and a node. [Load] is the part that knows neither.
package fileimport

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store/layout"
	"github.com/firebreak-dev/firebreak/internal/ops/data/query"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
)

// Limits of one batch. They are those of a changeset.
const (
	maxRows  = 1000
	maxBytes = 1 << 20
)

// Row is one row of a source.
type Row struct {
	Place   string // for messages, for example "line 3"
	Columns []string
	Values  []record.Value
	Err     error // why this row cannot be read; later rows may be readable
}

// Source calls fn for each of its rows until fn fails. Each may be called
// several times.
type Source interface {
	Each(ctx context.Context, fn func(Row) error) error
	// Part returns the fraction that was read, from 0 to 1.
	Part() float64
}

// RefusedError says that a transaction was refused because of its content.
type RefusedError struct{ Err error }

func (e *RefusedError) Error() string { return e.Err.Error() }
func (e *RefusedError) Unwrap() error { return e.Err }

// Counts is the progress of a load.
type Counts struct {
	Rows     int64 `json:"rows"`     // rows that were read
	Written  int64 `json:"written"`  // rows that are in the table
	Changed  int64 `json:"changed"`  // written rows that are new or have changed
	Refused  int64 `json:"refused"`  // rows that were read but are not in the table
	Replaced int64 `json:"replaced"` // rows that a later one with the same key replaces
}

// Config configures a load.
type Config struct {
	Table Table
	// Write runs statements as one transaction and returns the number of changed
	// rows. If the content of the statements was refused, the error is a
	// [RefusedError]. If Write is nil, Load only checks the rows.
	Write      func(ctx context.Context, stmts []query.Statement) (changed int64, err error)
	Refused    func(place string, err error)
	Progress   func(c Counts, part float64) // called after each batch
	MaxRefused int64                        // the load ends after more refused rows than this
}

// ErrTooManyRefused ends a load.
var ErrTooManyRefused = errors.New("too many rows were refused")

// loader is the state of one load.
type loader struct {
	Config
	names  map[string]string // column names of the table by their name in lower case
	counts Counts
	keys   []uint64 // hashes of all keys, to count replaced rows
	batch  []pendingRow
	bytes  int
}

type pendingRow struct {
	place string
	query.Statement
}

// Load writes the rows of a source. The counts are valid even if it returns an
// error.
func Load(ctx context.Context, cfg Config, src Source) (Counts, error) {
	l := &loader{Config: cfg, names: map[string]string{}}
	for _, c := range cfg.Table.Columns {
		l.names[strings.ToLower(c)] = c
	}
	err := src.Each(ctx, func(r Row) error {
		l.counts.Rows++
		if err := l.check(r); err != nil {
			return l.refuse(r.Place, err)
		}
		l.count(r)
		return nil
	})
	if err != nil {
		return l.counts, fmt.Errorf("nothing was written: %w", err)
	}
	slices.Sort(l.keys)
	l.counts.Replaced = int64(len(l.keys) - len(slices.Compact(l.keys)))
	if l.Write == nil {
		return l.counts, nil
	}
	err = src.Each(ctx, func(r Row) error {
		if l.check(r) != nil {
			return nil // the first pass has reported it
		}
		return l.add(ctx, r, src)
	})
	if err == nil {
		err = l.flush(ctx, src)
	}
	return l.counts, err
}

// count records the key of a row.
func (l *loader) count(r Row) {
	var key strings.Builder
	for _, k := range l.Table.Key {
		i := slices.Index(r.Columns, k)
		if i < 0 {
			return
		}
		fmt.Fprintf(&key, "%q ", sqlvalue.Text(r.Values[i]))
	}
	if key.Len() > 0 {
		l.keys = append(l.keys, xxh3.HashString(key.String()))
	}
}

func (l *loader) add(ctx context.Context, r Row, src Source) error {
	size := sizeOf(r)
	if len(l.batch) == maxRows || l.bytes+size > maxBytes {
		if err := l.flush(ctx, src); err != nil {
			return err
		}
	}
	l.batch = append(l.batch, pendingRow{r.Place, l.upsert(r)})
	l.bytes += size
	return nil
}

func sizeOf(r Row) int {
	size := 0
	for _, v := range r.Values {
		size += len(v.Data) + 10
	}
	return size
}

// check returns an error if the table cannot accept a row. It replaces the
// row's column names by the table's spelling.
func (l *loader) check(r Row) error {
	if r.Err != nil {
		return r.Err
	}
	if len(r.Columns) == 0 {
		return errors.New("the row is empty")
	}
	seen := map[string]bool{}
	for i, c := range r.Columns {
		name, ok := l.names[strings.ToLower(c)]
		switch {
		case !ok:
			return l.Table.Unknown(c)
		case seen[name]:
			return fmt.Errorf("column %s appears twice", c)
		}
		seen[name] = true
		r.Columns[i] = name
		switch {
		case r.Values[i] != (record.Value{}):
		case contains(l.Table.Key, name):
			return fmt.Errorf("column %s is empty, but is part of the primary key", name)
		case contains(l.Table.Required, name):
			return fmt.Errorf("column %s is empty, but is NOT NULL", name)
		}
	}
	if size := sizeOf(r); size > maxBytes {
		return fmt.Errorf("the row has %d bytes, over the limit of %d", size, maxBytes)
	}
	return nil
}

// upsert returns the statement that inserts or updates a row.
func (l *loader) upsert(r Row) query.Statement {
	var b strings.Builder
	fmt.Fprintf(&b, "INSERT INTO %s (%s) VALUES (?%s)",
		schema.Quote(l.Table.Name), layout.List(layout.QuoteAll(r.Columns)), strings.Repeat(", ?", len(r.Columns)-1))
	if len(l.Table.Key) == 0 {
		return query.Statement{SQL: b.String(), Args: r.Values}
	}
	fmt.Fprintf(&b, " ON CONFLICT (%s) DO ", layout.List(layout.QuoteAll(l.Table.Key)))
	sep := "UPDATE SET "
	for _, c := range r.Columns {
		if !contains(l.Table.Key, c) {
			b.WriteString(sep + schema.Quote(c) + " = excluded." + schema.Quote(c))
			sep = ", "
		}
	}
	if sep == "UPDATE SET " {
		b.WriteString("NOTHING")
	}
	return query.Statement{SQL: b.String(), Args: r.Values}
}

func (l *loader) flush(ctx context.Context, src Source) error {
	err := l.write(ctx, l.batch)
	clear(l.batch)
	l.batch, l.bytes = l.batch[:0], 0
	if l.Progress != nil {
		l.Progress(l.counts, src.Part())
	}
	return err
}

// write writes a batch. If the batch is refused, write splits it in halves
// until it has found the refused rows.
func (l *loader) write(ctx context.Context, batch []pendingRow) error {
	if len(batch) == 0 {
		return nil
	}
	stmts := make([]query.Statement, len(batch))
	for i, p := range batch {
		stmts[i] = p.Statement
	}
	changed, err := l.Write(ctx, stmts)
	var refused *RefusedError
	switch {
	case err == nil:
		l.counts.Written += int64(len(batch))
		l.counts.Changed += changed
		return nil
	case !errors.As(err, &refused):
		return fmt.Errorf("write the rows starting at %s: %w", batch[0].place, err)
	case len(batch) == 1:
		return l.refuse(batch[0].place, refused.Err)
	}
	half := len(batch) / 2
	if err := l.write(ctx, batch[:half]); err != nil {
		return err
	}
	return l.write(ctx, batch[half:])
}

func (l *loader) refuse(place string, err error) error {
	l.counts.Refused++
	l.Refused(place, err)
	if l.counts.Refused > l.MaxRefused {
		return fmt.Errorf("%w: more than %d (--max-refused)", ErrTooManyRefused, l.MaxRefused)
	}
	return nil
}
