// Package audit is a user of a world's tables. It writes numbered rows, notes each acknowledged
// write in the world's [devfleet.Truth], and has the truth judge each answer. It uses only the HTTP
// interfaces that users have, so it works with any release.
package audit

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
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

// Auditor writes rows and asks for them. A world has one at most. Safe for concurrent use, with
// one writer for each node.
type Auditor struct {
	truth *devfleet.Truth

	mu   sync.Mutex
	next map[devfleet.Place]int // number of each node's next row
}

// New returns the Auditor of the world that has this truth.
func New(truth *devfleet.Truth) *Auditor {
	return &Auditor{truth: truth, next: map[devfleet.Place]int{}}
}

// Write inserts the next number at a node. Every fourth call also deletes an earlier number.
func (a *Auditor) Write(ctx context.Context, n devfleet.Node) error {
	next := a.number(n)
	if next%4 == 3 {
		return a.change(ctx, n, next, next-2)
	}
	return a.change(ctx, n, next)
}

// DeleteHalf deletes at a node every second number that it has written.
func (a *Auditor) DeleteHalf(ctx context.Context, n devfleet.Node) error {
	next := a.number(n)
	var numbers []int
	for i := 0; i < next; i += 2 {
		numbers = append(numbers, i)
	}
	return a.change(ctx, n, next, numbers...)
}

func (a *Auditor) number(n devfleet.Node) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.next[n.Place()]++
	return a.next[n.Place()] - 1
}

// change inserts a number into each table and deletes others, in one transaction.
func (a *Auditor) change(ctx context.Context, n devfleet.Node, insert int, deletes ...int) error {
	var statements [][]any
	var inserted, deleted []devfleet.Row
	for _, table := range tables {
		sql := "INSERT INTO " + table + " (worker, n) VALUES (?, ?)"
		statements = append(statements, []any{sql, []any{n.Name, insert}})
		inserted = append(inserted, devfleet.Row{Table: table, Worker: n.Name, N: insert})
		for _, number := range deletes {
			sql := "DELETE FROM " + table + " WHERE worker = ? AND n = ?"
			statements = append(statements, []any{sql, []any{n.Name, number}})
			deleted = append(deleted, devfleet.Row{Table: table, Worker: n.Name, N: number})
		}
	}
	acknowledged := a.truth.Write(n.Region, inserted, deleted)
	if err := post(ctx, n, "/v1/transactions", statements, func(struct{}) error { return nil }); err != nil {
		return fmt.Errorf("write at %v: %w", n, err)
	}
	acknowledged(time.Now())
	return nil
}
