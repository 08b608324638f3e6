package pgvalue

import (
	"encoding/json"
	"math"
	"math/big"
	"strconv"
	"time"
	"uuid"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// Cast is the target of a cast. The zero value changes nothing.
type Cast struct {
	Type  Type
	Sized bool // Size is set
	Size  int  // the most characters of a text, or the decimal places of a numeric or timestamp

	// A number must be at least -Limit, and less than Limit. Zero means no limit.
	Limit float64
}

// Apply converts a value of a type as PostgreSQL does.
func (c Cast) Apply(v record.Value, from Type) (_ record.Value, err error) {
	from = from.Plain()
	switch {
	case c.Type == Unknown, v.Type == record.Null:
		return v, nil
	case c.Type == Text:
		return c.toText(v, from), nil
	case c.Type == Bool && v.Type == record.Integer:
		return record.Of(v.Int != 0), nil
	case c.Type == Int8 && v.Type == record.Real && from == Float8:
		v.Real = math.RoundToEven(v.Real)
	case c.Type == Int8 && v.Type == record.Real && from == Numeric:
		v.Real = math.Round(v.Real)
	case c.Type != from && !(from.isArray() && c.Type.isArray()):
		if v, err = FromText(c.Type, string(AppendText(nil, Text, v))); err != nil {
			return v, err
		}
	}
	if v, err = c.restrict(v); err != nil {
		return v, err
	}
	if n := float64(v.Int) + v.Real; c.Limit > 0 && (n < -c.Limit || n >= c.Limit) {
		return v, sqlstate.OutOfRange.Errorf("%s is out of range for its type", AppendText(nil, Numeric, v)).WithHint("Cast it to bigint or numeric.")
	}
	return v, nil
}

func (t Type) isArray() bool {
	_, ok := t.element()
	return ok
}

func (c Cast) toText(v record.Value, from Type) record.Value {
	text := string(AppendText(nil, from, v))
	if from == Bool {
		text = strconv.FormatBool(v.Int != 0)
	}
	if c.Sized && len(text) > c.Size {
		runes := []rune(text)
		text = string(runes[:min(len(runes), c.Size)])
	}
	return record.Of(text)
}

// restrict rounds a decoded value to the cast's size, and refuses what only [FromText] tolerates.
func (c Cast) restrict(v record.Value) (record.Value, error) {
	switch {
	case c.Type == Int8 && v.Type == record.Real:
		if v.Real != math.Trunc(v.Real) || math.Abs(v.Real) >= 1<<63 {
			return v, sqlstate.BadText.Errorf("%v is not a valid integer", v.Real).WithHint("Cast it to numeric.")
		}
		return record.Int(int64(v.Real)), nil
	case c.Type == JSON && !json.Valid([]byte(v.Data)):
		return v, sqlstate.BadText.Errorf("%.40q is not valid JSON", v.Data)
	case c.Type == UUID && !isUUID(v.Data):
		return v, sqlstate.BadText.Errorf("%.40q is not a UUID in lower case with hyphens", v.Data).
			WithHint("UUIDs compare as text, so they need one spelling. If a column holds other text, compare it as in id::text = 'A1'.")
	case c.Sized && c.Type == Numeric && v.Type == record.Real:
		// Round the decimal digits. In binary, 2.675 is a little less than that.
		if exact, ok := new(big.Rat).SetString(strconv.FormatFloat(v.Real, 'g', -1, 64)); ok {
			return scalarFromText(Numeric, exact.FloatString(min(c.Size, maxExponent)))
		}
	case c.Sized && c.Type.IsTime():
		if at, ok := parseTime(v.Data); ok {
			return fromGo(c.Type, at.Round(time.Duration(math.Pow10(9-c.Size))))
		}
	}
	return v, nil
}

func isUUID(text string) bool {
	id, err := uuid.Parse(text)
	return err == nil && id.String() == text
}
