package fileimport

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/file/textfile"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/jsonvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
)

// maxLine limits the length of a line in bytes. No row is that large.
const maxLine = 4 << 20

// NDJSON is a source of rows in a file with one JSON object per line, or with
// the output of a query: see [queryOutput].
type NDJSON struct {
	fileText
	table Table
}

// NewNDJSON opens a file for a table.
func NewNDJSON(text *io.SectionReader, table Table) *NDJSON {
	return &NDJSON{fileText{text}, table}
}

// Each implements [Source].
func (n *NDJSON) Each(ctx context.Context, fn func(Row) error) error {
	data, err := textfile.Unzip(n.text)
	if err != nil {
		return err
	}
	in := bufio.NewReaderSize(textfile.Lines(data), 64<<10)
	var parts queryOutput
	for line := 1; ctx.Err() == nil; line++ {
		text, err := readLine(in)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return exit.With(exit.Usage, err)
		}
		text = bytes.TrimSpace(bytes.TrimPrefix(text, []byte("\ufeff")))
		if len(text) == 0 {
			continue
		}
		rows, ok := parts.rows(text)
		if !ok || contains(n.table.Columns, "columns") {
			r := Row{}
			r.Columns, r.Values, r.Err = parseObject(text)
			rows = []Row{r}
		}
		for _, r := range rows {
			r.Place = fmt.Sprintf("line %d", line)
			for i := range r.Values {
				if err := n.number(r.Columns[i], &r.Values[i]); r.Err == nil {
					r.Err = err
				}
			}
			if err := fn(r); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}

// number converts text in a numeric column to a number, because other programs
// write "12.5".
func (n *NDJSON) number(column string, v *record.Value) error {
	k := n.table.kind(column)
	if v.Type != record.Text || k < integer {
		return nil
	}
	as, err := parseNumber(v.Data, k, '.')
	comma := strings.Contains(v.Data, ",")
	switch {
	case ambiguous(v.Data) && (comma || k == integer):
		return fmt.Errorf("column %s: %.40q may have a thousands separator or a decimal mark: write a JSON number", column, v.Data)
	case comma, errors.Is(err, errNoNumber):
		return fmt.Errorf("column %s: %.40q %w: write a JSON number", column, v.Data, errNoNumber)
	case err != nil:
		return fmt.Errorf("column %s: %.40q %w", column, v.Data, err)
	}
	*v = as
	return nil
}

// readLine reads a line and keeps at most maxLine bytes of it. The rest is
// dropped, which makes the line invalid JSON.
func readLine(r *bufio.Reader) ([]byte, error) {
	var b []byte
	for {
		part, err := r.ReadSlice('\n')
		if len(b) <= maxLine {
			b = append(b, part...)
		}
		switch {
		case errors.Is(err, bufio.ErrBufferFull):
			continue
		case errors.Is(err, io.EOF) && len(b) > 0, err == nil:
			return b, nil
		}
		return nil, err
	}
}

// parseObject parses the columns and values of one JSON object.
func parseObject(text []byte) (columns []string, values []record.Value, err error) {
	if len(text) > maxLine {
		return nil, nil, fmt.Errorf("the line is longer than %d bytes", maxLine)
	}
	if err := jsonvalue.CheckLine(text); err != nil {
		return nil, nil, err
	}
	d := jsontext.NewDecoder(bytes.NewBuffer(text), json.DefaultOptionsV1())
	_, _ = d.ReadToken() // after CheckLine, the decoder cannot fail
	for d.PeekKind() == '"' {
		token, _ := d.ReadToken()
		name := token.String()
		raw, _ := d.ReadValue()
		v, err := sqlvalue.ParseJSON(raw)
		if err != nil {
			return nil, nil, fmt.Errorf("column %s: %w", name, err)
		}
		columns, values = append(columns, name), append(values, v)
	}
	return columns, values, nil
}
