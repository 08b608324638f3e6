package fileimport

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/jsonvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
)

// queryOutput parses what this program prints for a SELECT as JSON or NDJSON:
// the names of the columns, then the rows as lists.
type queryOutput struct{ columns []string }

// rows returns the rows of a line. ok is false if the line does not belong to
// such output.
func (q *queryOutput) rows(text []byte) ([]Row, bool) {
	if q.columns == nil && !bytes.HasPrefix(text, []byte(`{"columns":[`)) {
		return nil, false
	}
	type end struct{ Complete *bool }
	var line struct {
		end
		Columns  []string
		Row      []json.RawMessage
		Rows     [][]json.RawMessage
		End      *end
		Affected *int64 `json:"rows_affected"`
	}
	if jsonvalue.CheckLine(text) != nil || json.Unmarshal(text, &line) != nil {
		return nil, false
	}
	if line.Columns != nil {
		q.columns = line.Columns
	}
	if line.Row != nil {
		line.Rows = append(line.Rows, line.Row)
	}
	var out []Row
	for _, values := range line.Rows {
		out = append(out, q.row(values))
	}
	if line.End != nil {
		line.end = *line.End
	}
	if line.Complete != nil && !*line.Complete {
		out = append(out, Row{Err: errors.New("the query result is partial: rows of at least one region are missing")})
	}
	return out, line.Columns != nil || line.Rows != nil || line.End != nil || line.Affected != nil
}

func (q *queryOutput) row(values []json.RawMessage) Row {
	if len(values) != len(q.columns) {
		return Row{Err: fmt.Errorf("the row has %d values, want %d", len(values), len(q.columns))}
	}
	r := Row{Columns: append([]string{}, q.columns...)}
	for i, raw := range values {
		v, err := sqlvalue.ParseJSON(raw)
		if err != nil && r.Err == nil {
			r.Err = fmt.Errorf("column %s: %w", r.Columns[i], err)
		}
		r.Values = append(r.Values, v)
	}
	return r
}
