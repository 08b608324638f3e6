package native

/*
#include "native.h"

int native_eager_zeroblob(sqlite3_stmt *s);
void native_limit_heap(long long limit);
int native_unlimit_heap(void);
*/
import "C"

import (
	"runtime"

	"github.com/mattn/go-sqlite3"
)

// LimitHeap calls fn, and lets SQLite hold at most limit bytes of memory for it. Fn must open, use
// and close its connection on the calling goroutine. Over reports whether an allocation was
// refused.
func LimitHeap(limit int64, fn func()) (over bool) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	C.native_limit_heap(C.longlong(limit))
	defer func() { over = C.native_unlimit_heap() != 0 }()
	fn()
	return false
}

// EagerZeroblob makes zeroblob() allocate its result at once on the connection of s. A connection
// under [LimitHeap] needs that: the driver crashes if the allocation fails later, while it passes
// the blob to a function in Go.
func EagerZeroblob(s Stmt) error {
	if rc := C.native_eager_zeroblob(s.s); rc != 0 {
		return sqlite3.Error{Code: sqlite3.ErrNo(rc)}
	}
	return nil
}
