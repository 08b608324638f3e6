package corrosion

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/jsonvalue"
)

// maxLine limits one line of Corrosion's streams, in bytes.
const maxLine = 256 << 20

// lineKind is the kind of a line in the answer to a query or subscription.
type lineKind int

const (
	otherLine   lineKind = iota // column names, or a kind of a later version
	rowLine                     // a row of the result
	endLine                     // the result is complete; a subscription goes on
	upsertLine                  // a row was inserted or updated
	deletedLine                 // a row was deleted; the line has its last cells
)

// line is one decoded line.
type line struct {
	kind   lineKind
	row    uint64 // id of the row in this stream
	cells  []record.Value
	change uint64 // id of the change; for endLine, of the last change that the result includes
}

// decoder reads the NDJSON of /v1/queries, /v1/subscriptions and /v1/updates.
type decoder struct{ lines *bufio.Scanner }

func newDecoder(r io.Reader) decoder {
	s := bufio.NewScanner(r)
	s.Buffer(make([]byte, 64<<10), maxLine)
	s.Split(func(data []byte, _ bool) (int, []byte, error) { // a last line without its end was cut off
		if i := bytes.IndexByte(data, '\n'); i >= 0 {
			return i + 1, data[:i], nil
		}
		return 0, nil, nil
	})
	return decoder{s}
}

// lineError is an error that the agent has sent in place of a row.
type lineError string

func (e lineError) Error() string { return string(e) }

var errStreamEnded = errors.New("the stream closed")

// next returns the next line. Callers stop reading by themselves, so the end of the
// stream is an error, and so is a line with an error.
func (d decoder) next() (line, error) {
	if d.lines.Scan() {
		return decodeLine(d.lines.Bytes())
	}
	if err := d.lines.Err(); err != nil {
		return line{}, fmt.Errorf("%w: %w", errStreamEnded, err)
	}
	return line{}, errStreamEnded
}

func decodeLine(text []byte) (line, error) {
	var in struct {
		Row, Change, Notify json.RawMessage
		Error               *string
		EOQ                 *struct {
			Change uint64 `json:"change_id"`
		}
	}
	out, err := line{}, json.Unmarshal(text, &in)
	switch {
	case err != nil:
	case in.Error != nil:
		return out, lineError(*in.Error)
	case in.EOQ != nil:
		out = line{kind: endLine, change: in.EOQ.Change}
	case in.Row != nil:
		parts, _ := jsonvalue.Split(nil, in.Row)
		out, err = decodeRow(rowLine, parts)
	case in.Change != nil:
		out, err = decodeChange(in.Change)
	case in.Notify != nil:
		out, err = decodeNotify(in.Notify)
	}
	if err != nil {
		return line{}, fmt.Errorf("invalid line %.80q from Corrosion's API: %w", text, err)
	}
	return out, nil
}

// decodeChange decodes [kind, row id, cells, change id].
func decodeChange(raw json.RawMessage) (line, error) {
	parts, _ := jsonvalue.Split(nil, raw)
	if len(parts) != 4 {
		return line{}, errors.New("a change must have four elements")
	}
	out, err := decodeRow(changeKind(parts[0]), parts[1:3])
	if err == nil {
		out.change, err = strconv.ParseUint(string(parts[3]), 10, 64)
	}
	return out, err
}

// decodeNotify decodes [kind, key].
func decodeNotify(raw json.RawMessage) (line, error) {
	parts, _ := jsonvalue.Split(nil, raw)
	if len(parts) != 2 {
		return line{}, errors.New("a notification must have two elements")
	}
	return decodeRow(changeKind(parts[0]), []json.RawMessage{[]byte("0"), parts[1]})
}

func changeKind(raw json.RawMessage) lineKind {
	if string(raw) == `"delete"` {
		return deletedLine
	}
	return upsertLine
}

// decodeRow decodes the id of a row and its cells.
func decodeRow(kind lineKind, parts []json.RawMessage) (out line, err error) {
	if len(parts) != 2 {
		return out, errors.New("a row must have an id and a list of cells")
	}
	cells, isList := jsonvalue.Split(nil, parts[1])
	if !isList {
		return out, errors.New("the cells of a row must be a list")
	}
	out = line{kind: kind, cells: make([]record.Value, len(cells))}
	for i, raw := range cells {
		if out.cells[i], err = jsonvalue.Parse(raw); err != nil {
			return out, err
		}
		if out.cells[i].Type == record.Text && raw[0] != '"' {
			return out, errors.New("a cell must not be an object, or a list of anything but bytes")
		}
	}
	out.row, err = strconv.ParseUint(string(parts[0]), 10, 64)
	return out, err
}
