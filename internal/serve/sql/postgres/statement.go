package postgres

import (
	"context"
	"time"
	"unicode/utf8"

	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgcatalog"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgrewrite"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// kind says who runs a statement.
type kind int

const (
	empty   kind = iota
	command      // the session, without rows
	show         // the session
	catalog      // package pgcatalog
	read
	write
)

// statement is a prepared statement.
type statement struct {
	kind   kind
	verb   string
	text   string
	tokens []pgrewrite.Token
	sqlite *pgrewrite.Statement // of a read or write
	params []pgvalue.Type
	size   int64 // reserved of the session's memory

	// A client that runs the statement again may rely on the columns that it was told, and read
	// their values in binary. Those of Describe for the statement count, else those of its last portal.
	columns   []pgvalue.Column
	described bool

	// If one of these is set, the fields above are those of the query inside of DECLARE or COPY.
	declares *declaration
	copies   *copyFormat
}

func (st *statement) returnsRows() bool {
	if st.declares != nil || st.copies != nil {
		return false
	}
	return st.verb == "FETCH" || st.kind == show || st.kind == catalog || st.kind == read || st.kind == write && st.sqlite.Returning != ""
}

// readsSchema reports whether the statement is about tables, and not about their rows.
func (st *statement) readsSchema() bool { return st.verb == "PRAGMA" || st.verb == "EXPLAIN" }

// endsTransaction reports whether the statement may run in a failed transaction.
func (st *statement) endsTransaction() bool {
	return st.kind == empty || st.verb == "COMMIT" || st.verb == "END" || st.verb == "ROLLBACK" || st.verb == "ABORT"
}

// split returns the tokens of each statement of a text.
func split(text string) ([][]pgrewrite.Token, error) {
	if len(text) > sqltext.MaxStatement {
		return nil, sqlstate.OverLimit.Errorf("the SQL has %d bytes, over the limit of %d", len(text), sqltext.MaxStatement).
			WithHint("Send the rows in several statements.")
	}
	if !utf8.ValidString(text) {
		return nil, sqlstate.BadEncoding.Errorf("the SQL is not UTF-8").WithHint("Save the file as UTF-8, or set the terminal to UTF-8. No other client_encoding is supported.")
	}
	tokens, err := pgrewrite.Lex(text)
	return pgrewrite.Split(tokens), err
}

// prepare prepares the statement that has these tokens of a text, and these types of parameters.
func (s *session) prepare(ctx context.Context, text string, tokens []pgrewrite.Token, declared ...pgvalue.Type) (*statement, error) {
	if len(tokens) == 0 {
		return &statement{}, nil
	}
	st := &statement{verb: sqltext.Verb(tokens), text: text[tokens[0].Pos:tokens[len(tokens)-1].End], tokens: tokens}
	if s.transaction.failed && !st.endsTransaction() {
		return nil, errFailed
	}
	switch st.verb {
	case "BEGIN", "START", "COMMIT", "END", "ROLLBACK", "ABORT", "SAVEPOINT", "RELEASE",
		"SET", "RESET", "DEALLOCATE", "DISCARD", "FETCH", "MOVE", "CLOSE", "UNLISTEN":
		st.kind = command
		return st, nil
	case "DECLARE":
		return s.prepareDeclare(ctx, text, tokens[1:], declared)
	case "COPY":
		return s.prepareCopy(ctx, text, tokens[1:], declared)
	case "SHOW":
		st.kind = show
		return st, nil
	case "INSERT", "REPLACE", "UPDATE", "DELETE":
		st.kind = write
	case "SELECT", "VALUES", "EXPLAIN", "PRAGMA", "":
		if pgcatalog.Asks(st.text) {
			st.kind, st.params = catalog, pgcatalog.Params(st.text, pgrewrite.CountParams(tokens))
			return st, nil
		}
		st.kind = read
	default:
		return nil, refusal(st.verb)
	}
	var schema pgrewrite.Schema
	var err error
	if st.kind == write || pgrewrite.ReadsTables(tokens) {
		schema, err = s.schema(ctx, tokens)
	}
	translate := pgrewrite.Translate
	if s.settings.merged && st.kind == read {
		translate = pgrewrite.TranslateMerged
	}
	if err == nil {
		st.sqlite, err = translate(tokens, schema, declared...)
	}
	if err != nil {
		return nil, err
	}
	st.params = st.sqlite.Params
	return st, nil
}

// refusal returns the error for a statement that begins with this keyword.
func refusal(verb string) error {
	unsupported := sqlstate.NotSupported.Errorf("%s is not supported", verb)
	switch verb {
	case "LISTEN", "NOTIFY":
		return unsupported.WithHint("Follow changes with 'firebreak watch'.")
	case "CREATE", "ALTER", "DROP", "COMMENT":
		return unsupported.WithHint("Tables come from schema files: see 'firebreak schema apply'.")
	case "TRUNCATE":
		return unsupported.WithHint("Use DELETE FROM.")
	case "PREPARE", "EXECUTE":
		return unsupported.WithHint("Use the prepared statements of the driver.")
	case "ANALYZE", "CALL", "CHECKPOINT", "CLUSTER", "DO", "GRANT", "LOCK", "MERGE", "REFRESH", "REINDEX", "REVOKE", "TABLE", "VACUUM":
		return unsupported
	}
	return sqlstate.SyntaxError.Errorf("near %.40q: syntax error", verb)
}

// tables is what a session knows of the declared types of the tables.
type tables struct {
	schema  pgrewrite.Schema
	regions string // the setting under which it was read
	read    time.Time
}

const (
	tablesAge = time.Second // after which they are read again
	tablesSQL = `SELECT lower(t.name), lower(c.name), c.type, c.[notnull] FROM sqlite_schema AS t, pragma_table_xinfo(t.name) AS c
WHERE t.type IN ('table', 'view') AND t.name NOT GLOB '_fb*' ORDER BY t.name, c.hidden > 0, c.cid`
)

// schema returns the declared types, from which a statement's own types are inferred. A router asks
// one region, so that a hung region delays nobody. If that lacks a table of a merged statement, it asks all.
func (s *session) schema(ctx context.Context, tokens []pgrewrite.Token) (pgrewrite.Schema, error) {
	var err error
	if s.tables.regions != s.settings.get(settingRegions) || time.Since(s.tables.read) >= tablesAge {
		err = s.readTables(ctx, Scope{Any: true})
	}
	switch {
	case !s.settings.merged:
	case err != nil && !lacksTable(mergedTables(nil), tokens): // the table of coverage needs no region
		return mergedTables(nil), nil
	case err == nil && lacksTable(s.tables.schema, tokens):
		err = s.readTables(ctx, Scope{Partial: true})
	}
	return s.tables.schema, err
}

// readTables reads the declared types in the session's regions. If they differ, the first counts.
func (s *session) readTables(ctx context.Context, scope Scope) error {
	regions := s.settings.get(settingRegions)
	scope.Regions = splitList(regions)
	rows, _, err := s.readAll(ctx, tablesSQL, scope)
	if err != nil {
		return err
	}
	schema := pgrewrite.Schema{}
	seen := map[[2]string]bool{}
	for _, row := range rows {
		if len(row) != 4 {
			return sqlstate.Internal.Errorf("a region returned %d columns, want 4", len(row))
		}
		if column := [2]string{row[0].Data, row[1].Data}; !seen[column] {
			seen[column] = true
			c := pgvalue.Declared(row[1].Data, row[2].Data)
			c.NotNull = row[3].Int != 0 && !s.server.cfg.Router // another region may lack the column
			schema[row[0].Data] = append(schema[row[0].Data], c)
		}
	}
	if s.settings.merged {
		schema = mergedTables(schema)
	}
	s.tables = tables{schema, regions, time.Now()}
	return nil
}
