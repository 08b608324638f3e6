// Package native runs a statement of the SQLite driver many times in one call of C. The driver
// makes a call for every value. With a dozen columns, those calls cost more than the work of
// SQLite.
//
// Arguments and results are in the encoding of [record.AppendValue].
package native

/*
#cgo CFLAGS: -std=gnu2x -O2
#cgo LDFLAGS: -lm
#cgo darwin LDFLAGS: -Wl,-undefined,dynamic_lookup
#include <stdlib.h>
#include "native.h"
*/
import "C"

import (
	"cmp"
	"encoding/binary"
	"errors"
	"reflect"
	"slices"
	"sync/atomic"
	"unsafe"

	"github.com/mattn/go-sqlite3"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// Error is an error of SQLite, with its message. It unwraps to the driver's [sqlite3.Error].
type Error struct {
	Driver sqlite3.Error
	Text   string
}

func (e *Error) Error() string {
	if e.Text == "" {
		return e.Driver.Error()
	}
	return e.Text
}

func (e *Error) Unwrap() error { return e.Driver }

// errorOf returns the error for a result code of SQLite, or nil for success.
func errorOf(rc C.int) error {
	if rc == 0 {
		return nil
	}
	return sqlite3.Error{Code: sqlite3.ErrNo(rc)}
}

// Stmt is a prepared statement of the driver. It is valid until the driver's statement is closed.
// Not safe for concurrent use.
type Stmt struct {
	s      *C.sqlite3_stmt
	params int
}

var errDriver = errors.New("unsupported version of the SQLite driver: cannot find its statement handle")

// Of returns the native statement of a statement of the driver.
func Of(s *sqlite3.SQLiteStmt) (Stmt, error) {
	f := reflect.ValueOf(s).Elem().FieldByName("s")
	if !f.IsValid() || f.Kind() != reflect.Pointer || f.IsNil() {
		return Stmt{}, errDriver
	}
	p := (*C.sqlite3_stmt)(f.UnsafePointer())
	return Stmt{s: p, params: int(C.native_params(p))}, nil
}

// Params returns the names of the parameters, with their prefix. The name of a plain question mark
// is empty.
func (s Stmt) Params() []string {
	out := make([]string, s.params)
	for i := range out {
		out[i] = C.GoString(C.native_param(s.s, C.int(i+1)))
	}
	return out
}

// Columns returns the names of the result columns, without running the statement.
func (s Stmt) Columns() []string {
	out := make([]string, int(C.native_columns(s.s)))
	for i := range out {
		out[i] = C.GoString(C.native_column(s.s, C.int(i)))
	}
	return out
}

// Out is memory for results, which runs use again. Not safe for concurrent use.
type Out struct{ out C.native_out }

// Free releases the memory.
func (o *Out) Free() { C.native_free(&o.out) }

// Run runs the statement n times, with one set of arguments after the other, until a run fails.
// Done is the number of successful runs. Rows are only returned if all succeeded.
func (s Stmt) Run(o *Out, args []byte, n int) (rows Rows, done int, err error) {
	return s.run(o, args, n, 0)
}

// First runs the statement once, and returns its first rows: as many as fill limit bytes, and at
// least one. More reports whether there are others.
func (s Stmt) First(o *Out, args []byte, limit int) (rows Rows, more bool, err error) {
	rows, _, err = s.run(o, args, 1, max(limit, 1))
	return rows, o.out.cut != 0, err
}

func (s Stmt) run(o *Out, args []byte, n, limit int) (rows Rows, done int, err error) {
	rc := C.native_run(s.s, C.int(s.params), (*C.uchar)(unsafe.SliceData(args)), C.int(n), C.size_t(limit), &o.out)
	text := o.text()
	if rc == 0 && len(text) == n { // no run gave a row
		return Rows{}, n, nil
	}
	if rc == 0 {
		return Rows{string([]byte(text)), int(o.out.columns)}, n, nil
	}
	return Rows{}, int(o.out.done), o.failure(rc)
}

// Rows are the results of several runs. Their values share memory.
type Rows struct {
	s     string
	width int
}

// Next appends the next row of the current run to out. If the run has no more rows, it returns
// false and goes on to the next run.
func (r *Rows) Next(out []record.Value) ([]record.Value, bool) {
	if r.s == "" {
		return out, false
	}
	more := r.s[0] == 1
	if r.s = r.s[1:]; !more {
		return out, false
	}
	first := len(out)
	out = slices.Grow(out, r.width)[:first+r.width]
	rest := r.s
	for i := first; i < len(out); i++ {
		if record.Type(rest[0]) != record.Text || rest[1] >= 0x80 {
			out[i], rest = cutValue(rest)
			continue
		}
		end := 2 + int(rest[1]) // most values are short texts
		out[i] = record.Value{Type: record.Text, Data: rest[2:end]}
		rest = rest[end:]
	}
	r.s = rest
	return out, true
}

func cutValue(s string) (record.Value, string) {
	v, rest, err := record.CutValue(s)
	if err != nil {
		panic(err) // what native.c wrote
	}
	return v, rest
}

// Triggers turns triggers on or off for the connection of s. SQLite prepares all statements again
// after that.
func Triggers(s Stmt, on bool) error {
	n := C.int(0)
	if on {
		n = 1
	}
	return errorOf(C.native_triggers(s.s, n))
}

// AddFunctions adds SQLite's mathematical functions and generate_series to the connection of s.
// The driver is built without them.
func AddFunctions(s Stmt) error {
	return errorOf(cmp.Or(C.native_math(s.s), C.native_series(s.s)))
}

// SetRowID sets what last_insert_rowid() returns on the connection of s.
func SetRowID(s Stmt, id int64) { C.native_set_rowid(s.s, C.longlong(id)) }

// Changes returns the number of rows that the last statement on the connection of s has changed.
func Changes(s Stmt) int64 { return int64(C.native_changes(s.s)) }

// KeepLog makes the connection of s leave the write-ahead log as it is when it closes.
func KeepLog(s Stmt) error {
	return errorOf(C.native_keep_log(s.s))
}

// State is memory that a connection shares with Go.
type State struct{ st *C.native_state }

// Attach adds two SQL functions to the connection of s. Flag has no arguments, and returns the
// flag of the state. Log saves its arguments, and fails beyond limit bytes. Free the state after
// closing the connection.
func Attach(s Stmt, flag, log string, limit int) (State, error) {
	st := State{(*C.native_state)(C.calloc(1, C.sizeof_native_state))}
	st.st.limit = C.size_t(limit)
	flagName, logName := C.CString(flag), C.CString(log)
	defer C.free(unsafe.Pointer(flagName))
	defer C.free(unsafe.Pointer(logName))
	if rc := C.native_attach(s.s, flagName, logName, st.st); rc != 0 {
		st.Free()
		return State{}, sqlite3.Error{Code: sqlite3.ErrNo(rc)}
	}
	return st, nil
}

// Set sets the flag.
func (s State) Set(on bool) {
	s.st.flag = 0
	if on {
		s.st.flag = 1
	}
}

// Calls calls fn with the arguments of each call of log since the last time, until fn returns an
// error. Over reports whether the limit was exceeded.
func (s State) Calls(fn func([]record.Value) error) (over bool, err error) {
	over = s.st.over != 0
	log := string(unsafe.Slice((*byte)(s.st.log.p), int(s.st.log.n)))
	if s.st.log.n, s.st.over = 0, 0; s.st.log.cap > 1<<20 {
		C.native_free(&s.st.log)
		s.st.log = C.native_out{}
	}
	for len(log) >= 8 && err == nil {
		n := binary.BigEndian.Uint64([]byte(log[:8]))
		args := make([]record.Value, n)
		log = log[8:]
		for i := range args {
			args[i], log = cutValue(log)
		}
		err = fn(args)
	}
	return over, err
}

// Logged returns how often log was called so far. It may be called while a statement runs.
func (s State) Logged() int64 { return atomic.LoadInt64((*int64)(unsafe.Pointer(&s.st.logged))) }

// Frames returns how many pages the write-ahead log had after the last commit of the connection.
func (s State) Frames() int { return int(s.st.frames) }

// Free releases the memory.
func (s State) Free() {
	if s.st != nil {
		C.native_free(&s.st.log)
		C.free(unsafe.Pointer(s.st))
	}
}
