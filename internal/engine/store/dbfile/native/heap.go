package native

/*
#include "native.h"

int native_obey_heap_limit(sqlite3_stmt *s);
void native_limit_heap(long long limit);
int native_unlimit_heap(void);
void native_limit_builtins(void);
*/
import "C"

import (
	"runtime"
	"sync"
)

// LimitBuiltins keeps SQLite's functions within the time limits of statements, on all connections:
// see builtin.c. Call it before opening one.
var LimitBuiltins = sync.OnceFunc(func() { C.native_limit_builtins() })

// LimitHeap calls fn, and lets SQLite take at most limit more bytes of memory for it. Fn must use
// its connection on the calling goroutine. Over reports whether an allocation was refused.
func LimitHeap(limit int64, fn func()) (over bool) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	C.native_limit_heap(C.longlong(limit))
	defer func() { over = C.native_unlimit_heap() != 0 }()
	fn()
	return false
}

// ObeyHeapLimit prepares the connection of s for [LimitHeap]. A statement then stops soon after an
// allocation is refused, which some aggregates would report only at their end. And zeroblob()
// allocates its result at once: the driver crashes if that fails while it passes the blob to a
// function in Go.
func ObeyHeapLimit(s Stmt) error {
	return errorOf(C.native_obey_heap_limit(s.s))
}
