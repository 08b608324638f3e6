package postgres

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strconv"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// portal is a statement with its arguments, and then with its result.
type portal struct {
	statement *statement
	args      []record.Value // not nil
	formats   []int16        // of the columns, as the client asked for them
	size      int64          // reserved of the session's memory
	number    int64          // in the order of the session's portals, from 1
	hold      bool           // it is a cursor that outlives the commit of its transaction

	ran     bool
	checked bool             // the result fits the columns
	result  *Result          // nil for a command
	tag     string           // empty for a read
	columns []pgvalue.Column // as the client was told for this portal; nil if it was not

	fetch    *movement // of a FETCH or MOVE, whose own result has only columns
	position int64     // rows that were read
	closed   bool      // also by an error, after which the portal may keep its name
}

var errClosedPortal = sqlstate.WrongState.Errorf("the cursor or portal was closed, or has failed").WithHint("CLOSE it, and run its statement again.")

// next is [Result.next] for the rows of the portal.
func (p *portal) next(row []record.Value) (_ []record.Value, err error) {
	switch {
	case p.closed:
		err = errClosedPortal
	case p.fetch != nil:
		row, err = p.fetch.next(row)
	default:
		row, err = p.result.next(row)
	}
	if err == nil {
		p.position++
	}
	return row, err
}

func (p *portal) reserve(memory *budget, n int64) error {
	err := memory.reserve(n)
	if err == nil {
		p.size += n
	}
	return err
}

func (p *portal) close(memory *budget) {
	p.result.close()
	memory.release(p.size)
	p.size = 0
	p.result = nil // a FETCH may still refer to p
	p.args = nil
	p.closed = true
}

// runPortal runs the statement of a portal, and the DECLARE or COPY around it.
func (s *session) runPortal(ctx context.Context, p *portal) error {
	err := s.execute(ctx, p)
	switch st := p.statement; {
	case err != nil:
	case st.declares != nil:
		err = s.declare(p)
	case st.copies != nil:
		err = s.checkCopy(ctx, p)
	}
	if err != nil {
		p.close(s.memory)
		return err
	}
	return nil
}

// isBinary reports whether value i has the binary format. One format stands for all values.
func isBinary(formats []int16, i int) bool {
	return len(formats) > 0 && formats[min(i, len(formats)-1)] == pgproto3.BinaryFormat
}

// simpleQuery runs the statements of a text until one fails.
func (s *session) simpleQuery(ctx context.Context, text string) error {
	statements, err := split(text)
	if err == nil && len(statements) == 0 {
		s.send(&pgproto3.EmptyQueryResponse{})
		return s.endImplicit(ctx)
	}
	for i := 0; i < len(statements) && err == nil; i++ {
		var st *statement
		if st, err = s.prepare(ctx, text, statements[i]); err == nil {
			err = s.simpleStatement(ctx, st, i == len(statements)-1)
		}
	}
	return err
}

func (s *session) simpleStatement(ctx context.Context, st *statement, last bool) error {
	if len(st.params) > 0 {
		return sqlstate.SyntaxError.Errorf("there is no value for the parameter $%d", len(st.params))
	}
	p := &portal{statement: st, args: []record.Value{}}
	defer p.close(s.memory)
	err := s.runPortal(ctx, p)
	if p.fetch != nil {
		p.formats = p.fetch.cursor.formats
	}
	if err == nil && st.returnsRows() {
		p.columns = p.result.describe()
		err = checkFit(p.columns, p.result)
	}
	if err == nil && last { // before the tag, which clients take for success
		commits := s.transaction.writes != nil && !s.transaction.block
		err = s.endImplicit(ctx)
		if commits {
			ctx = context.WithoutCancel(ctx) // an error would say that the writes are undone
		}
	}
	if err != nil {
		return err
	}
	if st.returnsRows() {
		s.sendColumns(p.columns, p.formats)
	}
	return s.sendResult(ctx, p, 0)
}

func (s *session) sendColumns(columns []pgvalue.Column, formats []int16) {
	fields := make([]pgproto3.FieldDescription, len(columns))
	for i, c := range columns {
		fields[i] = pgproto3.FieldDescription{Name: []byte(cString(c.Name)), DataTypeOID: uint32(c.Type), DataTypeSize: c.Type.Size(), TypeModifier: -1}
		if isBinary(formats, i) {
			fields[i].Format = pgproto3.BinaryFormat
		}
	}
	s.send(&pgproto3.RowDescription{Fields: fields})
}

// checkFit returns an error unless the client can be sent all values in the columns that it was told.
func checkFit(columns []pgvalue.Column, r *Result) error {
	if len(columns) != len(r.columns) {
		return errChanged
	}
	for i, c := range columns {
		switch kinds := r.kinds[i]; {
		case kinds.HasBadText():
			return sqlstate.BadEncoding.Errorf("column %q has text that is not UTF-8, or has a NUL byte", c.Name).WithHint("Select CAST(… AS BLOB).")
		case !kinds.Fit(c.Type):
			return sqlstate.TypeMismatch.Errorf("column %q was reported to the client as type %v, but has a value of another type", c.Name, c.Type).
				WithHint("Select CAST(… AS TEXT).")
		}
	}
	return nil
}

// errChanged has PostgreSQL's own words and code, at which drivers prepare the statement again.
var errChanged = sqlstate.NotSupported.Errorf("cached plan must not change result type").WithHint("The columns have changed. Prepare the statement again.")

// sendResult sends the rows of a portal, up to a limit unless that is 0, and then its tag.
func (s *session) sendResult(ctx context.Context, p *portal, limit uint32) error {
	if p.statement.kind == empty {
		s.send(&pgproto3.EmptyQueryResponse{})
		return nil
	}
	if p.statement.copies != nil {
		return s.sendCopy(ctx, p)
	}
	sent, more, err := s.sendRows(ctx, p, int(limit))
	switch tag := p.tag; {
	case err != nil:
		return err
	case more:
		s.send(&pgproto3.PortalSuspended{})
	case p.statement.kind == show:
		s.send(&pgproto3.CommandComplete{CommandTag: []byte("SHOW")})
	case p.statement.verb == "FETCH":
		s.send(&pgproto3.CommandComplete{CommandTag: strconv.AppendInt([]byte("FETCH "), int64(sent), 10)})
	case tag == "":
		s.send(&pgproto3.CommandComplete{CommandTag: strconv.AppendInt([]byte("SELECT "), int64(sent), 10)})
	default:
		s.send(&pgproto3.CommandComplete{CommandTag: []byte(tag)})
	}
	return nil
}

func (s *session) sendRows(ctx context.Context, p *portal, limit int) (sent int, more bool, err error) {
	if !p.statement.returnsRows() {
		return 0, false, nil
	}
	message := &pgproto3.DataRow{}
	sent, more, err = s.encodeRows(ctx, p, limit, func(values [][]byte) {
		message.Values = values
		s.send(message)
	})
	if err != nil { // the client drops the rows that it got, so to read on would leave a gap
		p.close(s.memory)
		if p.fetch != nil {
			p.fetch.cursor.close(s.memory)
		}
	}
	return sent, more, err
}

// encodeRows calls send for each row of a portal, up to a limit unless that is 0. A nil value is
// NULL. The values are valid during the call.
func (s *session) encodeRows(ctx context.Context, p *portal, limit int, send func(values [][]byte)) (sent int, more bool, err error) {
	var row []record.Value
	values := make([][]byte, len(p.columns))
	cells := slices.Repeat([][]byte{{}}, len(p.columns)) // memory for the values; nil would be NULL
	for ; limit == 0 || sent < limit; sent++ {
		if row, err = p.next(row[:0]); err == io.EOF {
			return sent, false, nil
		}
		for i := 0; i < len(row) && err == nil; i++ {
			switch t := p.columns[i].Type; {
			case row[i].Type == record.Null:
				values[i] = nil
				continue
			case isBinary(p.formats, i):
				cells[i], err = pgvalue.AppendBinary(cells[i][:0], t, row[i])
			default:
				cells[i] = pgvalue.AppendText(cells[i][:0], t, row[i])
			}
			values[i] = cells[i]
		}
		if err = cmp.Or(err, ctx.Err(), s.broken); err != nil {
			return sent, false, err
		}
		send(values)
	}
	return sent, true, nil
}
