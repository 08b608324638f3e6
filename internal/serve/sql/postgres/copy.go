package postgres

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/engine/store/layout"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgrewrite"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// prepareCopy prepares the words that follow COPY in a text.
func (s *session) prepareCopy(ctx context.Context, text string, w words, declared []pgvalue.Type) (*statement, error) {
	query, isQuery := w.group()
	if !isQuery {
		var err error
		if text, err = w.tableQuery(); err != nil {
			return nil, err
		}
		if query, err = pgrewrite.Lex(text); err != nil {
			return nil, err
		}
	}
	switch {
	case w.skip("FROM"):
		return nil, sqlstate.NotSupported.Errorf("COPY FROM is not supported").WithHint("To load a file, use 'firebreak import csv'.")
	case !w.skip("TO"):
		return nil, w.unexpected()
	case !w.skip("STDOUT"):
		return nil, sqlstate.NotSupported.Errorf("COPY to a file or program of the server is not supported").WithHint(`Use TO STDOUT, or psql's \copy.`)
	}
	format, err := parseCopyFormat(w)
	if err != nil {
		return nil, err
	}
	if format.binary && s.database == regionsDatabase { // DuckDB would take the region for the table's first column
		return nil, sqlstate.NotSupported.Errorf("a binary COPY cannot name the added column region: connect to the database %s", mergedDatabase)
	}
	st, err := s.prepareQuery(ctx, "COPY", text, query, declared...)
	if err == nil {
		st.copies = format
	}
	return st, err
}

// tableQuery removes a table and its optional columns from the front, and returns their SELECT.
func (w *words) tableQuery() (string, error) {
	table, err := w.identifiers(".")
	if err != nil {
		return "", err
	}
	columns := "*"
	if list, ok := w.group(); ok {
		names, err := list.identifiers(",")
		if err := cmp.Or(err, list.end()); err != nil {
			return "", err
		}
		columns = strings.Join(layout.QuoteAll(names), ", ")
	}
	return "SELECT " + columns + " FROM " + strings.Join(layout.QuoteAll(table), "."), nil
}

// parseCopyFormat reads the options of COPY: a list in parentheses, or the older form without commas.
func parseCopyFormat(w words) (*copyFormat, error) {
	w.skip("WITH")
	list, isList := w.group()
	if isList {
		if err := w.end(); err != nil {
			return nil, err
		}
		w = list
	}
	f := &copyFormat{}
	options := map[string]string{}
	for len(w) > 0 {
		name, value, err := f.readOption(&w, isList)
		if err != nil {
			return nil, err
		}
		if _, ok := options[name]; ok {
			return nil, sqlstate.SyntaxError.Errorf("COPY has the option %s twice", name)
		}
		options[name] = value
		if isList && len(w) > 0 && !w.skip(",") {
			return nil, w.unexpected()
		}
	}
	return f, f.apply(options)
}

// readOption removes one option from the front of w. It keeps the columns of FORCE_QUOTE in f.
func (f *copyFormat) readOption(w *words, isList bool) (name, value string, err error) {
	if w.skip("FORCE_QUOTE") || w.skip("FORCE", "QUOTE") {
		if list, ok := w.group(); ok {
			f.forced, err = list.identifiers(",")
			err = cmp.Or(err, list.end())
		} else if w.skip("*") {
			f.forceAll = true
		} else {
			f.forced, err = w.identifiers(",")
		}
		return "force_quote", "", err
	}
	if name, err = w.identifier(); err != nil {
		return "", "", err
	}
	switch name {
	case "csv", "binary":
		return "format", name, nil
	case "header":
		if !isList || len(*w) == 0 || (*w)[0].Is(",") {
			return name, "on", nil
		}
	case "format", "delimiter", "null", "quote", "escape", "encoding":
		w.skip("AS")
	default:
		return "", "", sqlstate.SyntaxError.Errorf("COPY TO has no option %.40s", name).
			WithHint("The options are FORMAT, HEADER, DELIMITER, NULL, QUOTE, ESCAPE, FORCE_QUOTE and ENCODING.")
	}
	if len(*w) == 0 || (*w)[0].Kind == sqltext.Other || (*w)[0].Kind == sqltext.Parameter {
		return "", "", w.unexpected()
	}
	value = (*w)[0].Ident()
	*w = (*w)[1:]
	return name, value, nil
}

// checkCopy decides the columns of a COPY, and returns an error unless all rows can be sent.
func (s *session) checkCopy(ctx context.Context, p *portal) (err error) {
	f := p.statement.copies
	p.formats = nil
	p.columns = p.result.describe()
	if f.binary { // the data names no types, so a client decodes it with those that Describe reports
		p.formats = []int16{pgproto3.BinaryFormat}
		if p.columns, err = s.describe(ctx, p.statement); err != nil {
			return err
		}
	}
	for _, name := range f.forced {
		if !slices.ContainsFunc(p.columns, func(c pgvalue.Column) bool { return strings.EqualFold(c.Name, name) }) {
			return sqlstate.UnknownColumn.Errorf("FORCE_QUOTE names the column %.60q, which the result does not have", name)
		}
	}
	return checkFit(p.columns, p.result)
}

// sendCopy sends the result of a COPY. Clients expect one message for each row, and the binary header
// in the same message as what follows it.
func (s *session) sendCopy(ctx context.Context, p *portal) error {
	f := p.statement.copies
	var data []byte
	var code uint16 = pgproto3.TextFormat
	if f.binary {
		code = pgproto3.BinaryFormat
		data = append(data, binaryHeader...)
	}
	s.send(&pgproto3.CopyOutResponse{OverallFormat: byte(code), ColumnFormatCodes: slices.Repeat([]uint16{code}, len(p.columns))})
	names := make([][]byte, len(p.columns))
	forced := make([]bool, len(p.columns))
	for i, c := range p.columns {
		names[i] = []byte(cString(c.Name))
		forced[i] = f.forceAll || slices.ContainsFunc(f.forced, func(name string) bool { return strings.EqualFold(c.Name, name) })
	}
	if f.header {
		s.send(&pgproto3.CopyData{Data: f.appendRow(nil, names, make([]bool, len(names)))})
	}
	sent, _, err := s.encodeRows(ctx, p, 0, func(values [][]byte) {
		data = f.appendRow(data, values, forced)
		s.send(&pgproto3.CopyData{Data: data})
		data = data[:0]
	})
	if err != nil {
		return err
	}
	if f.binary {
		s.send(&pgproto3.CopyData{Data: append(data, binaryTrailer...)})
	}
	s.send(&pgproto3.CopyDone{})
	s.send(&pgproto3.CommandComplete{CommandTag: []byte("COPY " + strconv.Itoa(sent))})
	return nil
}
