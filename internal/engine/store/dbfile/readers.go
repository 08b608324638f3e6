package dbfile

import (
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

// Reading describes a read in progress. The write-ahead log cannot start over while somebody reads
// it, so status and log messages name the readers.
type Reading struct {
	Caller    string // from Query.Caller, or the function that opened a snapshot
	Statement string // beginning of the statement; empty for a snapshot
	Since     time.Time
	Client    bool   // a client has asked for it, so an operator can stop it
	GiveWay   func() // ends the read if it can be repeated later; may be nil
}

const maxShown = 200 // bytes of a statement in logs and status

func (r Reading) String() string {
	s := r.Caller
	if s == "" {
		s = "an unnamed caller"
	}
	if r.Statement != "" {
		s += ": " + r.Statement
	}
	return s
}

// Shorten returns the beginning of a statement on one line.
func Shorten(sql string) string {
	sql = strings.ToValidUTF8(strings.Join(strings.Fields(sql), " "), "?")
	if len(sql) > maxShown {
		sql = strings.ToValidUTF8(sql[:maxShown], "") + "…"
	}
	return sql
}

// CallerName returns the name of the function that called into the store.
func CallerName() string {
	var pcs [5]uintptr // no call goes deeper into the store before it reads
	frames := runtime.CallersFrames(pcs[:runtime.Callers(2, pcs[:])])
	for {
		f, more := frames.Next()
		name := f.Function[strings.LastIndexByte(f.Function, '/')+1:]
		if !strings.HasPrefix(name, "sqlite.") && !strings.HasPrefix(name, "dbfile.") || !more {
			return name
		}
	}
}

// readers are the reads in progress. Safe for concurrent use.
type readers struct {
	mu     sync.Mutex
	closed bool
	next   uint64
	now    map[uint64]reader
}

type reader struct {
	Reading
	end func()
}

// Add adds a read. End is called if the file stops before the read is over. The caller calls done
// at its end.
func (r *readers) Add(what Reading, end func()) (done func(), err error) {
	what.Since = time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return nil, store.ErrClosed
	}
	if r.now == nil {
		r.now = map[uint64]reader{}
	}
	r.next++
	id := r.next
	r.now[id] = reader{what, end}
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.now, id)
	}, nil
}

// list returns the reads in progress, the oldest first.
func (r *readers) list() []Reading {
	r.mu.Lock()
	defer r.mu.Unlock()
	var out []Reading
	for _, x := range r.now {
		out = append(out, x.Reading)
	}
	slices.SortFunc(out, func(a, b Reading) int { return a.Since.Compare(b.Since) })
	return out
}

// close ends all reads, and refuses new ones.
func (r *readers) close() {
	r.mu.Lock()
	r.closed = true
	var ends []func()
	for _, x := range r.now {
		ends = append(ends, x.end)
	}
	r.mu.Unlock()
	for _, end := range ends {
		end()
	}
}
