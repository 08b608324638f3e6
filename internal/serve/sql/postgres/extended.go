package postgres

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// Estimates of memory, in bytes.
const (
	objectSize = 1 << 10 // a statement or portal
	tokenSize  = 128
	valueSize  = 48
)

// extended answers a message of the extended protocol.
func (s *session) extended(ctx context.Context, message pgproto3.FrontendMessage) error {
	switch m := message.(type) {
	case *pgproto3.Parse:
		return s.parse(ctx, m)
	case *pgproto3.Bind:
		return s.bind(m)
	case *pgproto3.Describe:
		if m.ObjectType == 'S' {
			return s.describeStatement(ctx, m.Name)
		}
		return s.describePortal(ctx, m.Name)
	case *pgproto3.Execute:
		return s.executePortal(ctx, m)
	case *pgproto3.Close:
		if m.ObjectType == 'S' {
			s.closeStatement(m.Name)
		} else {
			s.closePortal(m.Name)
		}
		s.send(&pgproto3.CloseComplete{})
		return nil
	}
	return sqlstate.ProtocolViolation.Errorf("unexpected message %T", message)
}

func (s *session) parse(ctx context.Context, m *pgproto3.Parse) error {
	if m.Name != "" && s.statements[m.Name] != nil {
		return sqlstate.DuplicateStatement.Errorf("prepared statement %.60q already exists", m.Name)
	}
	s.closeStatement(m.Name)
	statements, err := split(m.Query)
	if err != nil {
		return err
	}
	if len(statements) > 1 {
		return sqlstate.SyntaxError.Errorf("a prepared statement must contain one statement, not %d", len(statements))
	}
	tokens := slices.Concat(statements...)
	declared := make([]pgvalue.Type, len(m.ParameterOIDs))
	for i, oid := range m.ParameterOIDs {
		declared[i] = pgvalue.Type(oid)
	}
	st, err := s.prepare(ctx, m.Query, tokens, declared...)
	if err != nil {
		return err
	}
	st.params = append(slices.Clone(st.params), make([]pgvalue.Type, max(0, len(m.ParameterOIDs)-len(st.params)))...)
	for i, oid := range m.ParameterOIDs {
		if pgvalue.Type(oid).IsTime() && st.params[i] == pgvalue.Int8 {
			return pgvalue.ErrTimeForInteger.In("parameter $" + strconv.Itoa(i+1))
		}
		if oid != 0 && oid != pgtype.UnknownOID {
			st.params[i] = pgvalue.Type(oid)
		}
	}
	st.size = int64(objectSize + len(m.Name) + 2*len(m.Query) + tokenSize*len(tokens) + 8*len(st.params))
	if st.sqlite != nil { // conversions make it longer, and the names of its columns repeat it
		st.size += int64(3 * max(0, len(st.sqlite.SQL)-len(m.Query)))
	}
	if err := s.memory.reserve(st.size); err != nil {
		return err
	}
	s.statements[m.Name] = st
	s.send(&pgproto3.ParseComplete{})
	return nil
}

func (s *session) bind(m *pgproto3.Bind) error {
	st, err := s.statement(m.PreparedStatement)
	switch formats := len(m.ParameterFormatCodes); {
	case err != nil:
		return err
	case m.DestinationPortal != "" && s.portals[m.DestinationPortal] != nil:
		return sqlstate.DuplicatePortal.Errorf("portal %.60q already exists", m.DestinationPortal)
	case len(m.Parameters) != len(st.params) || formats > 1 && formats != len(st.params):
		return sqlstate.ProtocolViolation.Errorf("the statement has %d parameters, but %d values were given", len(st.params), len(m.Parameters))
	}
	s.closePortal(m.DestinationPortal)
	p := &portal{statement: st, args: make([]record.Value, len(st.params)), formats: slices.Clone(m.ResultFormatCodes)}
	size := objectSize + len(m.DestinationPortal) + 2*len(p.formats)
	for i, data := range m.Parameters {
		switch {
		case data == nil:
		case isBinary(m.ParameterFormatCodes, i):
			p.args[i], err = pgvalue.FromBinary(st.params[i], data)
		default:
			p.args[i], err = pgvalue.FromText(st.params[i], string(data))
		}
		if err == nil && st.sqlite != nil {
			p.args[i], err = st.sqlite.Bind(i+1, p.args[i], st.params[i])
		}
		if err != nil {
			return errorOf(err).In("parameter $" + strconv.Itoa(i+1))
		}
		size += valueSize + len(p.args[i].Data)
	}
	if err := p.reserve(s.memory, int64(size)+st.size); err != nil { // the portal may outlive its statement
		return err
	}
	s.addPortal(m.DestinationPortal, p)
	s.send(&pgproto3.BindComplete{})
	return nil
}

func (s *session) describeStatement(ctx context.Context, name string) error {
	st, err := s.statement(name)
	if err != nil {
		return err
	}
	if st.returnsRows() && !st.described {
		columns, err := s.describe(ctx, st)
		if err != nil {
			return err
		}
		st.columns, st.described = columns, true
	}
	oids := make([]uint32, len(st.params))
	for i := range st.params {
		st.params[i] = st.params[i].OrText()
		oids[i] = uint32(st.params[i])
	}
	s.send(&pgproto3.ParameterDescription{ParameterOIDs: oids})
	if st.returnsRows() {
		s.sendColumns(st.columns, nil)
	} else {
		s.send(&pgproto3.NoData{})
	}
	return nil
}

// describePortal runs a read at once, so that its values decide the types.
func (s *session) describePortal(ctx context.Context, name string) error {
	p, err := s.portal(name)
	if err != nil {
		return err
	}
	st := p.statement
	switch {
	case !st.returnsRows():
		s.send(&pgproto3.NoData{})
		return nil
	case p.columns != nil:
	case st.kind == write && st.described:
		p.columns = st.columns
	case st.kind == write:
		p.columns, err = s.describe(ctx, st)
	default:
		if err = s.runPortal(ctx, p); err == nil {
			p.columns = p.result.describe()
		}
	}
	if err != nil {
		return err
	}
	if !st.described {
		st.columns = p.columns
	}
	s.sendColumns(p.columns, p.formats)
	return nil
}

func (s *session) executePortal(ctx context.Context, m *pgproto3.Execute) error {
	p, err := s.portal(m.Portal)
	if err != nil {
		return err
	}
	if st := p.statement; p.ran && !st.returnsRows() && st.kind != empty { // its tag would report a second write
		return sqlstate.WrongState.Errorf("portal %.60q has already run", m.Portal).WithHint("Bind the statement again.")
	}
	if err := s.runOnce(ctx, p); err != nil {
		return err
	}
	return s.sendResult(ctx, p, m.MaxRows)
}

// runOnce makes sure that a portal has a result that its client can read.
func (s *session) runOnce(ctx context.Context, p *portal) (err error) {
	if !p.ran {
		err = s.runPortal(ctx, p)
	}
	if err == nil && p.statement.returnsRows() && !p.checked {
		p.checked = true
		err = s.checkColumns(ctx, p)
	}
	if err != nil {
		p.close(s.memory)
	}
	return err
}

// checkColumns returns an error unless the result of a portal has the columns that its client expects.
func (s *session) checkColumns(ctx context.Context, p *portal) error {
	st := p.statement
	if st.columns == nil { // the client never asks
		st.columns = p.result.describe()
	}
	if p.columns == nil {
		p.columns = st.columns
	}
	sameName := func(a, b pgvalue.Column) bool { return a.Name == b.Name }
	if !slices.EqualFunc(st.columns, p.result.columns, sameName) {
		// SQLite names a few expressions differently in the subquery that describe runs.
		if again, err := s.describe(ctx, st); err != nil || !slices.EqualFunc(st.columns, again, sameName) {
			return cmp.Or[error](err, errChanged)
		}
	}
	if len(p.formats) > 1 && len(p.formats) != len(p.columns) {
		return errChanged
	}
	return checkFit(p.columns, p.result)
}

func (s *session) statement(name string) (*statement, error) {
	if st := s.statements[name]; st != nil {
		return st, nil
	}
	return nil, sqlstate.UnknownStatement.Errorf("prepared statement %.60q does not exist", name)
}

func (s *session) portal(name string) (*portal, error) {
	p := s.portals[name]
	switch {
	case p == nil:
		return nil, unknownPortal(name)
	case s.transaction.failed && !p.statement.endsTransaction():
		return nil, errFailed
	case p.closed:
		return nil, errClosedPortal
	}
	return p, nil
}

func unknownPortal(name string) error {
	return sqlstate.UnknownPortal.Errorf("cursor or portal %.60q does not exist", name).WithHint("It is closed when its transaction ends, unless it was declared WITH HOLD.")
}

func (s *session) addPortal(name string, p *portal) {
	s.lastPortal++
	p.number = s.lastPortal
	s.portals[name] = p
}

func (s *session) closeStatement(name string) {
	if st := s.statements[name]; st != nil {
		s.memory.release(st.size)
		delete(s.statements, name)
	}
}

func (s *session) closePortal(name string) {
	if p := s.portals[name]; p != nil {
		p.close(s.memory)
		delete(s.portals, name)
	}
}

func (s *session) closeStatements() {
	for name := range s.statements {
		s.closeStatement(name)
	}
}

// closePortalsAfter closes the portals that are newer than the one with this number. Zero closes all.
func (s *session) closePortalsAfter(number int64) {
	for name, p := range s.portals {
		if p.number > number {
			s.closePortal(name)
		}
	}
}
