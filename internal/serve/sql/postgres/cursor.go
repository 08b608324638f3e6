package postgres

import (
	"context"
	"io"
	"math"
	"strconv"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// cursorSize is an estimate of a cursor's memory without its rows. Most of it is the chunk that is being read.
const cursorSize = 64 << 10

var errBackward = sqlstate.WrongState.Errorf("a cursor can only move forward").WithHint("Declare a new cursor, without SCROLL, to read the rows again.")

// declaration is what DECLARE says before its query. The query runs at once, and its result becomes
// a portal, because drivers use cursors and portals in place of each other.
type declaration struct {
	name    string
	hold    bool
	formats []int16
}

// prepareDeclare prepares the words that follow DECLARE in a text.
func (s *session) prepareDeclare(ctx context.Context, text string, w words, declared []pgvalue.Type) (*statement, error) {
	name, err := w.identifier()
	if err != nil {
		return nil, err
	}
	d := &declaration{name: name}
	for !w.skip("CURSOR") {
		switch {
		case w.skip("NO", "SCROLL"), w.skip("INSENSITIVE"), w.skip("ASENSITIVE"):
		case w.skip("BINARY"):
			d.formats = []int16{pgproto3.BinaryFormat}
		case w.skip("SCROLL"):
			return nil, sqlstate.NotSupported.Errorf("DECLARE with SCROLL is not supported").WithHint("Leave out SCROLL, and only move forward.")
		default:
			return nil, w.unexpected()
		}
	}
	d.hold = !w.skip("WITHOUT", "HOLD") && w.skip("WITH", "HOLD")
	if !w.skip("FOR") {
		return nil, w.unexpected()
	}
	if tail := w[max(0, len(w)-3):]; tail.skip("FOR", "READ", "ONLY") {
		w = w[:len(w)-3]
	}
	st, err := s.prepareQuery(ctx, "DECLARE", text, w, declared...)
	if err == nil {
		st.declares = d
	}
	return st, err
}

// prepareQuery prepares the query inside of a DECLARE or COPY.
func (s *session) prepareQuery(ctx context.Context, command, text string, w words, declared ...pgvalue.Type) (*statement, error) {
	if len(w) == 0 {
		return nil, w.unexpected()
	}
	if verb := sqltext.Verb(w); verb != "SELECT" && verb != "VALUES" && verb != "" {
		return nil, sqlstate.NotSupported.Errorf("%s needs a SELECT, not %.40s", command, verb).WithHint("Run the statement without %s.", command)
	}
	return s.prepare(ctx, text, w, declared...)
}

// declare moves the result of p into a new cursor.
func (s *session) declare(p *portal) error {
	d := p.statement.declares
	switch {
	case !d.hold && !s.transaction.block:
		return sqlstate.NoTransaction.Errorf("DECLARE needs a transaction").WithHint("Send BEGIN first, or declare the cursor WITH HOLD.")
	case s.portals[d.name] != nil:
		return sqlstate.DuplicatePortal.Errorf("cursor %.60q already exists", d.name).WithHint("CLOSE it first.")
	}
	cursor := &portal{
		statement: &statement{kind: read}, formats: d.formats, hold: d.hold,
		ran: true, checked: true, result: p.result, columns: p.result.describe(),
	}
	if err := checkFit(cursor.columns, p.result); err != nil {
		return err
	}
	size := cursorSize + len(d.name) + p.result.memory()
	for _, c := range cursor.columns {
		size += valueSize + len(c.Name)
	}
	if err := cursor.reserve(s.memory, int64(size)); err != nil {
		return err
	}
	s.addPortal(d.name, cursor)
	p.result = nil
	p.tag = "DECLARE CURSOR"
	return nil
}

// movement is what a FETCH or MOVE does: it passes over some rows of a cursor, and then reads some.
type movement struct {
	cursor      *portal
	skip, count int64
}

// next is [Result.next] for the rows of the movement.
func (m *movement) next(row []record.Value) ([]record.Value, error) {
	for ; m.skip > 0; m.skip-- {
		if _, err := m.cursor.next(row); err != nil {
			return nil, err
		}
	}
	if m.count == 0 {
		return nil, io.EOF
	}
	m.count--
	return m.cursor.next(row)
}

// movementOf parses a FETCH or MOVE, and finds its cursor.
func (s *session) movementOf(ctx context.Context, st *statement) (*movement, error) {
	w := words(st.tokens[1:])
	direction := "FORWARD"
	for _, word := range []string{"FORWARD", "NEXT", "FIRST", "LAST", "ABSOLUTE", "RELATIVE", "PRIOR", "BACKWARD"} {
		if len(w) > 1 && w.skip(word) { // the last word is the cursor's name
			direction = word
			break
		}
	}
	n, err := w.count()
	if err != nil {
		return nil, err
	}
	_ = w.skip("FROM") || w.skip("IN")
	name, err := w.lastIdentifier()
	if err != nil {
		return nil, err
	}
	cursor, err := s.cursor(ctx, name)
	if err != nil {
		return nil, err
	}
	switch direction {
	case "PRIOR", "BACKWARD":
		return nil, errBackward
	case "FIRST", "ABSOLUTE":
		n -= cursor.position
	case "LAST":
		n = cursor.result.rows - cursor.position
	}
	switch {
	case n < 0, n == 0 && st.verb == "FETCH" && cursor.position > 0: // FETCH 0 repeats the last row
		return nil, errBackward
	case n == 0, direction == "FORWARD":
		return &movement{cursor: cursor, count: n}, nil
	}
	return &movement{cursor: cursor, skip: n - 1, count: 1}, nil
}

// count removes a number of rows from the front. Without one it returns 1.
func (w *words) count() (int64, error) {
	w.skip("+")
	switch {
	case w.skip("-"):
		return 0, errBackward
	case w.skip("ALL"):
		return math.MaxInt64, nil
	case len(*w) == 0 || (*w)[0].Kind != sqltext.Number:
		return 1, nil
	}
	n, err := strconv.ParseInt((*w)[0].Text, 10, 64)
	if err != nil {
		return 0, w.unexpected()
	}
	*w = (*w)[1:]
	return n, nil
}

// cursor returns the portal of a query, with its result.
func (s *session) cursor(ctx context.Context, name string) (*portal, error) {
	p, err := s.portal(name)
	if err != nil {
		return nil, err
	}
	if st := p.statement; !st.returnsRows() || st.kind != read && st.kind != catalog {
		return nil, sqlstate.WrongState.Errorf("portal %.60q is not a SELECT", name)
	}
	return p, s.runOnce(ctx, p)
}

// fetch makes p read from a cursor. The cursor moves only when the rows are sent, so a client that
// repeats the statement after errChanged misses none.
func (s *session) fetch(ctx context.Context, p *portal) (err error) {
	if p.fetch, err = s.movementOf(ctx, p.statement); err != nil {
		return err
	}
	p.result = s.newResult()
	p.result.columns = p.fetch.cursor.columns
	p.result.kinds = p.fetch.cursor.result.kinds
	return nil
}

func (s *session) describeFetch(ctx context.Context, st *statement) ([]pgvalue.Column, error) {
	m, err := s.movementOf(ctx, st)
	if err != nil {
		return nil, err
	}
	return m.cursor.columns, nil
}

func (s *session) move(ctx context.Context, p *portal) (tag string, err error) {
	err = s.fetch(ctx, p)
	for err == nil {
		_, err = p.next(nil)
	}
	if err != io.EOF {
		return "", err
	}
	return "MOVE " + strconv.FormatInt(p.position, 10), nil
}

func (s *session) closeCursor(w words) (tag string, err error) {
	if w.skip("ALL") {
		s.closePortalsAfter(0)
		return "CLOSE CURSOR ALL", w.end()
	}
	name, err := w.lastIdentifier()
	if err != nil {
		return "", err
	}
	if s.portals[name] == nil {
		return "", unknownPortal(name)
	}
	s.closePortal(name)
	return "CLOSE CURSOR", nil
}

// cursors returns the named portals, and whether each outlives its transaction.
func (s *session) cursors() map[string]bool {
	held := map[string]bool{}
	for name, p := range s.portals {
		if name != "" {
			held[name] = p.hold
		}
	}
	return held
}
