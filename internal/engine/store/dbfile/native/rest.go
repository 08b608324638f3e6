package native

// #include "native.h"
import "C"

import (
	"context"
	"unsafe"

	"github.com/mattn/go-sqlite3"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// restBatch is how many bytes of rows ReadRest reads in one call of C.
const restBatch = 8 << 10

// ReadRest calls fn for the remaining rows of a statement that has returned a row already, until
// ctx ends. A row is valid until fn returns. The caller resets the statement.
func (s Stmt) ReadRest(ctx context.Context, fn func([]record.Value) error) error {
	interrupted := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		C.native_stop(s.s)
		close(interrupted)
	})
	defer func() {
		if !stop() {
			<-interrupted // or it could hit the connection's next statement
		}
	}()
	var o Out
	defer o.Free()
	var row []record.Value
	for more := true; more; more = o.out.cut != 0 {
		rc := C.native_more(s.s, restBatch, &o.out)
		if err := ctx.Err(); err != nil {
			return err
		}
		text := string(unsafe.Slice((*byte)(o.out.p), int(o.out.n)))
		if rc != 0 {
			return &Error{Driver: sqlite3.Error{Code: sqlite3.ErrNo(rc & 0xff), ExtendedCode: sqlite3.ErrNoExtended(rc)}, Text: text}
		}
		for rows := (Rows{text, int(o.out.columns)}); rows.s != ""; {
			row, _ = rows.Next(row[:0])
			if err := fn(row); err != nil {
				return err
			}
		}
	}
	return nil
}
