package sqlvalue

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"unicode/utf8"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/jsonvalue"
)

// ParseAPI parses a parameter of the JSON API. Only its JSON type decides the SQL type:
// a list or object becomes text with its JSON, except that {"blob":"HEX"} is a
// blob. (/v1 differs: there a list of small integers is a blob, as Corrosion's
// clients expect.)
func ParseAPI(raw json.RawMessage) (record.Value, error) {
	switch raw[0] {
	case '[':
		return record.Of(string(raw)), nil
	case '{':
		var object map[string]any
		if err := json.Unmarshal(raw, &object); err != nil {
			return record.Value{}, err
		}
		digits, ok := object["blob"].(string)
		if !ok || len(object) != 1 {
			return record.Of(string(raw)), nil
		}
		data, err := hex.DecodeString(digits)
		if err != nil {
			return record.Value{}, fmt.Errorf(`%.60s is not a valid {"blob":"HEX"}: %w`, raw, err)
		}
		return record.Value{Type: record.Blob, Data: string(data)}, nil
	}
	v, err := jsonvalue.Parse(raw)
	if err == nil && v.Type == record.Real && isInteger(raw) {
		return v, fmt.Errorf("%.40s does not fit in a 64-bit integer, and a real would lose precision: "+
			"write it as a string, or with an exponent", raw)
	}
	return v, err
}

// AppendAPI appends a value as the JSON API returns it. Text that is not UTF-8 cannot be a JSON
// string; it becomes {"text":"HEX"}.
func AppendAPI(b []byte, v record.Value) []byte {
	if v.Type == record.Text && !utf8.ValidString(v.Data) {
		return appendHex(b, "text", v.Data)
	}
	return jsonvalue.Append(b, v)
}

// AppendAPIRow appends a row as a JSON list: see [AppendAPI].
func AppendAPIRow(b []byte, row Row) []byte { return jsonvalue.AppendList(b, row, AppendAPI) }
