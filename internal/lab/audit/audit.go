// Package audit writes numbered rows into a fleet and remembers which writes were
// acknowledged. So it can judge any answer: which rows it lacks, which deleted rows it shows,
// and how old it is. It uses only the HTTP interfaces that users have, so it works with any
// release.
package audit

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab"
)

// The rows go into a table of each kind, because the two kinds replicate by different rules.
const schema = `-- firebreak: owned by worker
CREATE TABLE audit_owned (worker TEXT NOT NULL, n INTEGER NOT NULL, PRIMARY KEY (worker, n));
CREATE TABLE audit_shared (worker TEXT NOT NULL, n INTEGER NOT NULL, PRIMARY KEY (worker, n));
`

var tables = [...]string{"audit_owned", "audit_shared"}

// WriteSchema writes the schema file into a directory and returns its path. Every region node
// must load it.
func WriteSchema(dir string) (string, error) {
	file := filepath.Join(dir, "audit.sql")
	return file, os.WriteFile(file, []byte(schema), 0o600)
}

// Row names one row of a region.
type Row struct {
	Table  string
	Worker fleet.Worker
	N      int
}

// Rows is what an answer shows of one region.
type Rows map[Row]bool

// history is what the book knows of a number, which has a row in each table.
type history struct {
	inserted time.Time // when the insert was acknowledged; zero if it was not
	doomed   bool      // a delete was sent, so an answer may lack the rows
	deleted  time.Time // when the delete was acknowledged; zero if it was not
}

// Book remembers the writes. The zero value is empty. Safe for concurrent use, with one writer
// for each node.
type Book struct {
	mu      sync.Mutex
	numbers map[lab.Place][]*history
}

// Write inserts the next number at a node. Every fourth call also deletes an earlier number.
func (b *Book) Write(ctx context.Context, n lab.Node) error {
	next := b.add(n.Place())
	if next%4 == 3 {
		return b.change(ctx, n, next, next-2)
	}
	return b.change(ctx, n, next)
}

// DeleteHalf deletes at a node every second number that it has written.
func (b *Book) DeleteHalf(ctx context.Context, n lab.Node) error {
	next := b.add(n.Place())
	var numbers []int
	for i := 0; i < next; i += 2 {
		numbers = append(numbers, i)
	}
	return b.change(ctx, n, next, numbers...)
}

// add returns the next number of a node.
func (b *Book) add(at lab.Place) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.numbers == nil {
		b.numbers = map[lab.Place][]*history{}
	}
	b.numbers[at] = append(b.numbers[at], &history{})
	return len(b.numbers[at]) - 1
}

// change inserts a number and deletes others, in one transaction.
func (b *Book) change(ctx context.Context, n lab.Node, insert int, deletes ...int) error {
	var statements [][]any
	for _, table := range tables {
		statements = append(statements, []any{"INSERT INTO " + table + " (worker, n) VALUES (?, ?)", []any{n.Name, insert}})
		for _, number := range deletes {
			statements = append(statements, []any{"DELETE FROM " + table + " WHERE worker = ? AND n = ?", []any{n.Name, number}})
		}
	}
	b.update(n, deletes, func(d *history) { d.doomed = true })
	if err := transact(ctx, n, statements); err != nil {
		return fmt.Errorf("write at %v: %w", n, err)
	}
	now := time.Now()
	b.update(n, []int{insert}, func(h *history) { h.inserted = now })
	b.update(n, deletes, func(d *history) {
		if d.deleted.IsZero() {
			d.deleted = now
		}
	})
	return nil
}

func (b *Book) update(n lab.Node, numbers []int, do func(*history)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, number := range numbers {
		do(b.numbers[n.Place()][number])
	}
}

// Verdict compares an answer with the writes that were acknowledged before its question.
type Verdict struct {
	Live     int           // rows that the answer should show
	Deleted  int           // rows that it should not show
	Missing  int           // of the live rows
	Returned int           // of the deleted rows
	Age      time.Duration // of the oldest write that the answer lacks, at the time of the question
}

// Current reports whether the answer lacks no write.
func (v Verdict) Current() bool { return v.Missing == 0 && v.Returned == 0 }

// Plus adds the verdict of another answer.
func (v Verdict) Plus(o Verdict) Verdict {
	return Verdict{v.Live + o.Live, v.Deleted + o.Deleted, v.Missing + o.Missing, v.Returned + o.Returned, max(v.Age, o.Age)}
}

// Judge judges what an answer shows of a region. A write without an acknowledgement may have
// happened or not, so its rows are not judged.
func (b *Book) Judge(region fleet.Region, shown Rows, asked time.Time) (v Verdict) {
	before := func(t time.Time) bool { return !t.IsZero() && t.Before(asked) }
	b.mu.Lock()
	defer b.mu.Unlock()
	for at, numbers := range b.numbers {
		if at.Region != region {
			continue
		}
		for number, h := range numbers {
			for _, table := range tables {
				switch is := shown[Row{table, at.Worker, number}]; {
				case !before(h.inserted):
				case before(h.deleted):
					if v.Deleted++; is {
						v.Returned, v.Age = v.Returned+1, max(v.Age, asked.Sub(h.deleted))
					}
				case !h.doomed:
					if v.Live++; !is {
						v.Missing, v.Age = v.Missing+1, max(v.Age, asked.Sub(h.inserted))
					}
				}
			}
		}
	}
	return v
}
