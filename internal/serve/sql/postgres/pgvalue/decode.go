package pgvalue

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
	"uuid"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
)

// types returns the library's codecs. The result is not safe for concurrent use.
func types() *pgtype.Map { return pgtype.NewMap() }

// element returns the type of the elements of an array; false if t is no array.
func (t Type) element() (Type, bool) {
	if known, ok := types().TypeForOID(uint32(t)); ok {
		if array, ok := known.Codec.(*pgtype.ArrayCodec); ok {
			return Type(array.ElementType.OID), true
		}
	}
	return Unknown, t == anyArray
}

// FromText returns the value of a parameter in text form. A value of unknown type is a number if it
// looks like one. An array becomes JSON: see sqltext.ElementsBefore.
func FromText(t Type, s string) (v record.Value, err error) {
	if !utf8.ValidString(s) {
		return record.Value{}, errNotUTF8
	}
	element, ok := t.element()
	if !ok {
		return scalarFromText(t, s)
	}
	var texts pgtype.FlatArray[*string]
	// An array may begin with its bounds, for which the library would allocate unchecked.
	if !strings.HasPrefix(s, "{") || types().Scan(pgtype.TextArrayOID, pgtype.TextFormatCode, []byte(trimElements(s)), &texts) != nil {
		return record.Value{}, sqlstate.BadText.Errorf("%.40q is not a valid array, such as {1,2}", s)
	}
	values := make([]record.Value, len(texts))
	for i, text := range texts {
		if text != nil && err == nil {
			values[i], err = scalarFromText(element, *text)
		}
	}
	return arrayOf(values), err
}

var errNotUTF8 = sqlstate.BadEncoding.Errorf("text is not UTF-8").WithHint("Send bytes as bytea.")

// scalarFromText returns the text itself with an error.
func scalarFromText(t Type, s string) (record.Value, error) {
	var what string
	switch t {
	case Unknown:
		return sqlvalue.ParsePlain(s), nil
	case Int8, Float8, Numeric, pgtype.Int2OID, pgtype.Int4OID, pgtype.OIDOID, pgtype.Float4OID:
		if i, err := strconv.ParseInt(strings.TrimSpace(s), 10, 64); err == nil && t != Float8 && t != pgtype.Float4OID {
			return record.Int(i), nil
		}
		if f, err := strconv.ParseFloat(strings.TrimSpace(s), 64); err == nil && !math.IsNaN(f) && !strings.ContainsAny(s, "xX_") {
			return record.Of(f), nil
		}
		if t == Int8 && (s == "t" || s == "true" || s == "f" || s == "false") { // SQLite's tables keep these as integers
			return record.Of(s[0] == 't'), nil
		}
		what = "number"
	case pgtype.DateOID, pgtype.TimestampOID, pgtype.TimestamptzOID:
		if at, ok := parseTime(s); ok {
			return fromGo(t, at)
		}
		what = "time, such as 2006-01-02 15:04:05"
	case Bytea:
		if !strings.Contains(s, `\`) {
			return record.Value{Type: record.Blob, Data: s}, nil
		}
		fallthrough
	case Bool:
		if v, err := decode(t, pgtype.TextFormatCode, []byte(s)); err == nil {
			return v, nil
		}
		what = t.String()
	default:
		return record.Of(s), nil
	}
	return record.Of(s), sqlstate.BadText.Errorf("%.40q is not a valid %s", s, what)
}

// IsTime reports whether t is a date or a timestamp.
func (t Type) IsTime() bool {
	return t == pgtype.DateOID || t == pgtype.TimestampOID || t == pgtype.TimestamptzOID
}

// ErrTimeForInteger refuses a time in the place of an integer. It would be text, which SQLite sorts
// after every number.
var ErrTimeForInteger = sqlstate.TypeMismatch.Errorf("got a timestamp where an integer is expected").
	WithHint("The built-in tables store times as Unix milliseconds. Give a number, such as unixepoch('2026-01-31') * 1000.")

// parseTime reads a time in the forms of ISO 8601 that drivers write. One without a zone is in UTC.
func parseTime(s string) (time.Time, bool) {
	if len(s) < len(time.DateOnly) || len(s) > 50 || s[4] != '-' || s[7] != '-' { // every text of a result comes here
		return time.Time{}, false
	}
	s = strings.Replace(s, "T", " ", 1)
	if len(s) == len(time.DateOnly) {
		s += " 00:00:00"
	}
	for _, clock := range [...]string{time.DateTime, "2006-01-02 15:04", time.DateOnly} {
		for _, zone := range [...]string{"", "Z07:00", "Z07", "Z0700", " Z07:00", " Z07"} {
			if at, err := time.Parse(clock+zone, s); err == nil {
				return at, true
			}
		}
	}
	return time.Time{}, false
}

// FromBinary returns the value of a parameter in binary form. One of unknown type is a blob.
func FromBinary(t Type, data []byte) (record.Value, error) {
	switch t {
	case Unknown:
		t = Bytea
	case pgtype.JSONOID:
		t = Text
	}
	v, err := decode(t, pgtype.BinaryFormatCode, data)
	if _, ok := errors.AsType[*sqlstate.Error](err); err != nil && !ok {
		return v, sqlstate.BadBinary.Errorf("invalid binary value for the type with OID %d: %v", t, err)
	}
	return v, err
}

func decode(t Type, format int16, data []byte) (record.Value, error) {
	m := types()
	known, ok := m.TypeForOID(uint32(t))
	if element, _ := t.element(); !ok || !decodable(t) && !decodable(element) {
		return record.Value{}, sqlstate.NotSupported.Errorf("SQLite does not support the type with OID %d", t).WithHint("Send the parameter as text.")
	}
	if t == pgtype.JSONBOID {
		var raw string
		if err := m.Scan(uint32(t), format, data, &raw); err != nil {
			return record.Value{}, err
		}
		return fromGo(t, raw)
	}
	v, err := known.Codec.DecodeValue(m, uint32(t), format, data)
	if err != nil {
		return record.Value{}, err
	}
	return fromGo(t, v)
}

func decodable(t Type) bool {
	switch t {
	case Bool, Bytea, Int8, Text, Float8, Numeric, pgtype.Int2OID, pgtype.Int4OID, pgtype.OIDOID, pgtype.Float4OID,
		pgtype.VarcharOID, pgtype.BPCharOID, pgtype.NameOID, pgtype.UnknownOID, pgtype.JSONBOID, pgtype.UUIDOID,
		pgtype.DateOID, pgtype.TimestampOID, pgtype.TimestamptzOID:
		return true
	}
	return false
}

const maxExponent = 400 // no real number has a larger one

// fromGo converts what the library has decoded. Times become texts in UTC, as SQLite writes them.
func fromGo(t Type, v any) (record.Value, error) {
	switch v := v.(type) {
	case nil, bool, int64:
		return record.Of(v), nil
	case float64:
		if !math.IsNaN(v) {
			return record.Of(v), nil
		}
	case []byte:
		return record.Value{Type: record.Blob, Data: string(v)}, nil
	case string:
		if !utf8.ValidString(v) {
			return record.Value{}, errNotUTF8
		}
		return record.Of(v), nil
	case int16:
		return record.Int(int64(v)), nil
	case int32:
		return record.Int(int64(v)), nil
	case uint32:
		return record.Int(int64(v)), nil
	case float32:
		return fromGo(t, float64(v))
	case [16]byte:
		return record.Of(uuid.UUID(v).String()), nil
	case time.Time:
		if t == pgtype.DateOID {
			return record.Of(v.Format(time.DateOnly)), nil
		}
		return record.Of(v.UTC().Format(time.DateTime + ".999999")), nil
	case pgtype.Numeric:
		if v.Exp < -maxExponent || v.Exp > maxExponent {
			return record.Value{}, sqlstate.BadData.Errorf("a number is out of range")
		}
		digits, _ := v.Value() // never fails
		return scalarFromText(Numeric, fmt.Sprint(digits))
	case []any:
		element, _ := t.element()
		values := make([]record.Value, len(v))
		for i := range v {
			var err error
			if values[i], err = fromGo(element, v[i]); err != nil {
				return record.Value{}, err
			}
		}
		return arrayOf(values), nil
	}
	return record.Value{}, sqlstate.NotSupported.Errorf("SQLite cannot store this value: %.40s", fmt.Sprint(v))
}

// arrayOf returns a JSON list. JSON has no blobs, so each blob is a list with its hex digits.
func arrayOf(values []record.Value) record.Value {
	list := make([]any, len(values))
	for i, v := range values {
		switch {
		case v.Type == record.Blob:
			list[i] = []string{hex.EncodeToString([]byte(v.Data))}
		case v.Type == record.Real:
			list[i] = json.Number(schema.Literal(v))
		default:
			list[i] = v.Any()
		}
	}
	text, _ := json.Marshal(list) // all values are valid JSON
	return record.Of(string(text))
}
