package native

// #include "native.h"
import "C"

import (
	"context"
	"strings"
	"unsafe"

	"github.com/mattn/go-sqlite3"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// text returns the rows or the error of the last call. It is valid until the next one.
func (o *Out) text() string { return unsafe.String((*byte)(o.out.p), int(o.out.n)) }

// failure returns the error of the last call, which has returned rc.
func (o *Out) failure(rc C.int) error {
	driver := sqlite3.Error{Code: sqlite3.ErrNo(rc & 0xff), ExtendedCode: sqlite3.ErrNoExtended(rc)}
	return &Error{Driver: driver, Text: strings.Clone(o.text())}
}

// Row returns the row to which the driver has stepped s. Each value has its own memory.
func (s Stmt) Row(o *Out) ([]record.Value, error) {
	if rc := C.native_row(s.s, &o.out); rc != 0 {
		return nil, o.failure(rc)
	}
	rows := Rows{o.text(), int(o.out.columns)}
	row, _ := rows.Next(nil)
	for i := range row {
		row[i].Data = strings.Clone(row[i].Data)
	}
	return row, nil
}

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
		if rc != 0 {
			return o.failure(rc)
		}
		for rows := (Rows{strings.Clone(o.text()), int(o.out.columns)}); rows.s != ""; {
			row, _ = rows.Next(row[:0])
			if err := fn(row); err != nil {
				return err
			}
		}
	}
	return nil
}
