// Package onesqlite makes sure that a process uses only one copy of SQLite. The binary has two, and
// if both open the same file in one process, they corrupt it: file locks belong to the process, so
// neither copy sees the other's, and closing the file in one drops the locks of both. The first
// copy that a process uses is the only one from then on. Every function that opens a database
// calls Take first, which a test checks.
package onesqlite

import (
	"fmt"
	"sync/atomic"
)

// Engine is one of the copies of SQLite.
type Engine int32

// The engines that are linked into the binary.
const (
	Cgo     Engine = iota + 1 // github.com/mattn/go-sqlite3, which the store uses
	Modernc                   // modernc.org/sqlite, which Litestream uses
)

func (e Engine) String() string {
	switch e {
	case Cgo:
		return "the store's SQLite (mattn/go-sqlite3)"
	case Modernc:
		return "Litestream's SQLite (modernc.org/sqlite)"
	}
	return "no SQLite"
}

// Custody remembers the first engine that takes it. Safe for concurrent use.
type Custody struct{ owner atomic.Int32 }

// Take gives the custody to e. It returns an error if another engine has it.
func (c *Custody) Take(e Engine) error {
	if c.owner.CompareAndSwap(0, int32(e)) || Engine(c.owner.Load()) == e {
		return nil
	}
	return fmt.Errorf("%v must not open a database in this process: %v has already opened one, and two SQLite builds in one process can corrupt a file; use a separate process", e, Engine(c.owner.Load()))
}

// process is the custody of this process.
var process Custody

// Take lets e open databases in this process. It returns an error if another engine has opened
// one.
func Take(e Engine) error { return process.Take(e) }
