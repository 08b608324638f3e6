package sqlquery

import (
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/spool"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// A message has at most so many rows and bytes, unless a single row is larger.
const (
	rowsPerSend  = 500
	bytesPerSend = 256 << 10
)

// querySender sends the answer to a query in few messages of limited size.
type querySender struct {
	deliver func(*routerv1.QueryResponse) error
	pending *routerv1.QueryResponse // the next message; it waits because more may fit into it
	size    int                     // about the bytes of its rows
	sent    uint64                  // rows
}

// send adds the rows of a region. The columns go into the message of the first rows.
func (q *querySender) send(region string, rows *spool.Rows) error {
	return rows.Each(func(row []record.Value) error {
		size := 0
		for _, v := range row {
			size += 12 + len(v.Data)
		}
		if n := len(q.pending.GetRows()); n > 0 && (n == rowsPerSend || q.size+size > bytesPerSend || q.pending.GetRegion() != region) {
			if err := q.flush(); err != nil {
				return err
			}
		}
		m := q.message()
		m.Region = region
		m.Rows = append(m.Rows, sqlvalue.ToRow(row))
		q.size += size
		q.sent++
		return nil
	})
}

func (q *querySender) message() *routerv1.QueryResponse {
	if q.pending == nil {
		q.pending = &routerv1.QueryResponse{}
	}
	return q.pending
}

// flush sends the pending message.
func (q *querySender) flush() error {
	if q.pending == nil {
		return nil
	}
	m := q.pending
	q.pending = nil
	q.size = 0
	return q.deliver(m)
}

// end sends the last message, together with the pending rows.
func (q *querySender) end(end *routerv1.QueryEnd) error {
	end.Rows = q.sent
	q.message().End = end
	return q.flush()
}
