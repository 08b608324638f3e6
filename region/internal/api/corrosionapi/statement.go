package corrosionapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/jsonvalue"
)

// statement is an SQL statement with its arguments, in the order of their parameter
// numbers.
type statement struct {
	sql  string
	args []record.Value
}

// errShape tells that a JSON value is no statement.
var errShape = errors.New("data is not a valid statement: want a string, [string], [string, [values]], [string, {names}] or {query, params, named_params}")

// parameterError tells that the statement has no parameter of this name.
type parameterError struct{ name string }

func (e *parameterError) Error() string {
	return fmt.Sprintf("Invalid parameter name: %s", e.name)
}

// parseStatement parses a statement in any of the forms that errShape lists. Raw is valid JSON.
func parseStatement(raw json.RawMessage) (statement, error) {
	raw = bytes.TrimSpace(raw)
	switch raw[0] {
	case '"':
		sql, err := jsonvalue.Text(raw)
		return statement{sql: sql}, err
	case '[':
		return parsePair(raw)
	case '{':
		return parseObject(raw)
	}
	return statement{}, errShape
}

func parsePair(raw json.RawMessage) (statement, error) {
	parts, _ := jsonvalue.Split(make([]json.RawMessage, 0, 2), raw)
	if len(parts) < 1 || len(parts) > 2 || parts[0][0] != '"' {
		return statement{}, errShape
	}
	sql, err := jsonvalue.Text(parts[0])
	if err != nil {
		return statement{}, errShape
	}
	if len(parts) == 1 {
		return statement{sql: sql}, nil
	}
	switch parts[1][0] {
	case '[':
		return positional(sql, parts[1])
	case '{':
		return named(sql, parts[1])
	case 'n':
		return statement{sql: sql}, nil
	}
	return statement{}, errShape
}

func parseObject(raw json.RawMessage) (statement, error) {
	var o struct {
		Query  *string         `json:"query"`
		Params json.RawMessage `json:"params"`
		Named  json.RawMessage `json:"named_params"`
	}
	if err := json.Unmarshal(raw, &o); err != nil || o.Query == nil {
		return statement{}, errShape
	}
	null := func(r json.RawMessage) bool { return len(r) == 0 || r[0] == 'n' }
	empty := func(r json.RawMessage) bool {
		return null(r) || (r[0] == '[' || r[0] == '{') && len(bytes.TrimSpace(r[1:])) == 1
	}
	switch {
	case !empty(o.Params) && !empty(o.Named):
		return statement{}, fmt.Errorf("%w; params and named_params cannot be combined", errShape)
	case !null(o.Params) && empty(o.Named):
		return positional(*o.Query, o.Params)
	case !null(o.Named):
		return named(*o.Query, o.Named)
	}
	return statement{sql: *o.Query}, nil
}

func positional(sql string, raw json.RawMessage) (statement, error) {
	list, ok := jsonvalue.Split(make([]json.RawMessage, 0, 16), raw)
	if !ok {
		return statement{}, errShape
	}
	s := statement{sql: sql, args: make([]record.Value, len(list))}
	for i, r := range list {
		var err error
		if s.args[i], err = jsonvalue.Parse(r); err != nil {
			return statement{}, fmt.Errorf("parameter %d: %w", i+1, err)
		}
	}
	return s, nil
}

// named orders named arguments by parameter number. Names include their prefix (:, @ or
// $). Missing arguments are NULL.
func named(sql string, raw json.RawMessage) (statement, error) {
	var given map[string]json.RawMessage
	if err := json.Unmarshal(raw, &given); err != nil {
		return statement{}, errShape
	}
	names := sqltext.Parameters(sql)
	s := statement{sql: sql, args: make([]record.Value, len(names))}
	for name, r := range given {
		i := slices.Index(names, name)
		if i < 0 || name == "" {
			return statement{}, &parameterError{name}
		}
		var err error
		if s.args[i], err = jsonvalue.Parse(r); err != nil {
			return statement{}, fmt.Errorf("parameter %s: %w", name, err)
		}
	}
	return s, nil
}
