package postgres

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgcatalog"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgrewrite"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// maxInMemory limits the rows that the catalog needs all at once.
const maxInMemory = 64 << 20

// execute runs the statement of a portal, and gives it its result and tag.
func (s *session) execute(ctx context.Context, p *portal) (err error) {
	st := p.statement
	if s.transaction.failed && !st.endsTransaction() {
		return errFailed
	}
	s.server.metrics.statements.Inc()
	p.ran = true
	switch st.kind {
	case empty:
		return nil
	case command:
		p.tag, err = s.command(ctx, p)
		return err
	}
	p.result, s.transaction.unusedLocal = s.newResult(), false
	if st.kind == write {
		p.tag, err = s.write(ctx, st, p.args, p.result)
	} else {
		err = s.read(ctx, st, p.args, p.result)
	}
	if err != nil {
		return err
	}
	for _, w := range p.result.warnings {
		s.warn(w)
	}
	if err := p.result.finish(); err != nil {
		return err
	}
	return p.reserve(s.memory, int64(p.result.memory()))
}

// describe returns the columns of a statement with their expected types. It writes nothing.
func (s *session) describe(ctx context.Context, st *statement) ([]pgvalue.Column, error) {
	if st.verb == "FETCH" {
		return s.describeFetch(ctx, st)
	}
	out := s.newResult()
	defer out.close()
	err := s.read(ctx, st, nil, out)
	if st.kind != catalog { // its values are those of a real run
		clear(out.kinds)
	}
	return out.describe(), err
}

// read runs a statement that reads. If args is nil, it only finds out the columns.
func (s *session) read(ctx context.Context, st *statement, args []record.Value, out *Result) error {
	switch st.kind {
	case show:
		return s.show(st.tokens[1:], out)
	case catalog:
		return s.readCatalog(ctx, st, args, out)
	}
	q := s.query(st, args)
	if args == nil {
		q = columnsOf(st, q)
	}
	regional := s.server.cfg.Router && (pgrewrite.ReadsTables(st.tokens) || st.readsSchema())
	var err error
	switch {
	case s.transaction.writes != nil && !st.readsSchema():
		err = s.transaction.writes.Query(ctx, sqlite.Statement{SQL: q.SQL, Args: q.Args}, out.addFromStore)
	case s.server.cfg.Router && !regional: // so that SELECT 1 tests a connection, and gives one row
		err = s.compute(ctx, q, nil, out)
	case s.wantsSnapshot() && args != nil && pgrewrite.ReadsTables(st.tokens):
		err = s.readRepeatably(ctx, q, out)
	default:
		err = s.server.cfg.Reader.Read(ctx, q, out)
	}
	if err == nil && out.columns == nil && q.Scope.App != "" { // the app runs in no region
		other := s.newResult()
		defer other.close()
		err = s.server.cfg.Reader.Read(ctx, columnsOf(st, q), other)
		out.SetColumns(other.names())
	}
	if err != nil {
		return err
	}
	expect(st.sqlite, out, args == nil)
	if !regional || q.Scope.Merged {
		return nil
	}
	out.addRegionColumn()
	if sql := s.settings.get(settingReduce); sql != "" {
		return s.reduce(ctx, sql, out)
	}
	return nil
}

func (s *session) query(st *statement, args []record.Value) Query {
	scope := s.settings.scope()
	scope.Merged = scope.Merged && !st.readsSchema()
	return Query{
		SQL: st.sqlite.SQL, Args: args[:min(len(args), len(st.sqlite.Params))],
		Caller: s.caller, Timeout: s.settings.timeout(), Scope: scope,
	}
}

// columnsOf returns a query that has the columns of a statement, and no rows.
func columnsOf(st *statement, q Query) Query {
	count := len(st.sqlite.Params)
	if st.kind == write {
		q.SQL = st.sqlite.Returning
		count = len(sqltext.Parameters(q.SQL))
	}
	if !st.readsSchema() {
		q.SQL = "SELECT * FROM (" + q.SQL + ") LIMIT 0"
	}
	q.Args, q.Scope = slices.Repeat([]record.Value{record.Int(0)}, count), Scope{Regions: q.Scope.Regions, Any: true, Merged: q.Scope.Merged}
	return q
}

// expect gives the columns of a result the types that its statement suggests. Nested says that the
// statement ran as a subquery, in which SQLite numbers columns of the same name: id, id:1.
func expect(st *pgrewrite.Statement, out *Result, nested bool) {
	names := out.names()
	for i := 0; nested && i < len(names); i++ {
		if first, _, ok := strings.Cut(names[i], ":"); ok && slices.Contains(names[:i], first) {
			names[i] = first
		}
	}
	copy(out.columns, st.Columns(names))
}

func (s *session) write(ctx context.Context, st *statement, args []record.Value, out *Result) (tag string, err error) {
	if err := s.lock(ctx, st.verb); err != nil {
		return "", err
	}
	q := s.query(st, args)
	affected, err := s.transaction.writes.Exec(ctx, sqlite.Statement{SQL: q.SQL, Args: q.Args, Reviewed: true})
	out.SetColumns(affected.Columns)
	for i := 0; i < len(affected.Result) && err == nil; i++ {
		err = out.Add("", affected.Result[i])
	}
	expect(st.sqlite, out, false)
	if tag = st.verb; tag == "INSERT" || tag == "REPLACE" {
		tag = "INSERT 0"
	}
	return tag + " " + strconv.FormatInt(affected.Rows, 10), err
}

// readCatalog lists the tables of the regions that answer, and warns of the others. An error would
// keep tools from connecting while a region is down.
func (s *session) readCatalog(ctx context.Context, st *statement, args []record.Value, out *Result) error {
	if args == nil {
		args = make([]record.Value, len(st.params))
	}
	scope := Scope{Regions: s.settings.scope().Regions, Partial: true}
	result, err := pgcatalog.Query(ctx, pgcatalog.Session{
		User: s.user, Database: s.database, Process: int32(s.key.ProcessID), Release: s.server.cfg.Release, Settings: s.settings.all(),
		Cursors:   s.cursors(),
		Databases: s.databases(), Merged: s.settings.merged,
		Read: func(ctx context.Context, sql string) (rows [][]record.Value, err error) {
			rows, out.warnings, err = s.readAll(ctx, sql, scope)
			return rows, err
		},
	}, st.text, args)
	out.columns, out.kinds = result.Columns, make([]pgvalue.Kinds, len(result.Columns))
	for i := 0; i < len(result.Rows) && err == nil; i++ {
		err = out.Add("", result.Rows[i])
	}
	return err
}

// readAll runs a statement of the server's own.
func (s *session) readAll(ctx context.Context, sql string, scope Scope) (rows [][]record.Value, warnings []*sqlstate.Error, err error) {
	out := s.newResult()
	defer out.close()
	err = s.server.cfg.Reader.Read(ctx, Query{SQL: sql, Caller: s.caller, Timeout: max(s.settings.timeout(), defaultTimeout), Scope: scope}, out)
	if err == nil {
		err = out.finish()
	}
	if err == nil {
		rows, err = out.all(maxInMemory)
	}
	return rows, out.warnings, err
}
