package corrosion

import (
	"fmt"
	"math"
	"math/bits"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
)

// Corrosion's JSON cannot carry every value of SQLite. The functions of this file
// let its SQLite convert those values instead.

// Queries return these blobs in place of infinite reals, which JSON shows as null.
const (
	plusInfinity  = "\x9c\x41\xe7\x0b\x5d\xf2\x86\x3a\xc8\x17\x6e\xb4\x29\xd0\x73+"
	minusInfinity = "\x9c\x41\xe7\x0b\x5d\xf2\x86\x3a\xc8\x17\x6e\xb4\x29\xd0\x73-"
)

// textMark begins the blob that a query returns in place of a text.
const textMark = "\x9c\x41\xe7\x0b\x5d\xf2\x86\x3a\xc8\x17\x6e\xb4\x29\xd0\x73t"

func (a *Agent) selectExpr(column string, anyText bool) string {
	other := quote(column)
	if anyText {
		other = fmt.Sprintf("iif(typeof(%s) = 'text', CAST(x'%x' || %[1]s AS BLOB), %[1]s)", other, textMark)
	}
	// The plus sign removes the column's affinity, under which the text 'Inf' is equal to infinity.
	return fmt.Sprintf("CASE +%s WHEN 9e999 THEN x'%x' WHEN -9e999 THEN x'%x' ELSE %s END",
		quote(column), plusInfinity, minusInfinity, other)
}

// restoreValues undoes selectExpr.
func restoreValues(cells []record.Value) []record.Value {
	for i, v := range cells {
		if v.Type == record.Blob && v.Data == plusInfinity {
			cells[i] = record.Of(math.Inf(1))
		} else if v.Type == record.Blob && v.Data == minusInfinity {
			cells[i] = record.Of(math.Inf(-1))
		} else if v.Type == record.Blob && strings.HasPrefix(v.Data, textMark) {
			cells[i] = record.Of(v.Data[len(textMark):])
		}
	}
	return cells
}

func (a *Agent) bind(s *statement, v record.Value) {
	switch {
	case v.Type == record.Real && math.IsInf(v.Real, 0):
		s.add(schema.Literal(v))
	case v.Type == record.Real && !isShort(v.Real):
		bindProduct(s, v.Real)
	case isBrokenText(v):
		s.add("CAST(? AS TEXT)", record.Value{Type: record.Blob, Data: v.Data})
	default:
		s.add("?", v)
	}
}

// isShort reports whether a real has so few digits that every JSON parser reads it
// exactly. Corrosion's parser may miss a longer one by its last bit.
func isShort(f float64) bool { return len(strconv.FormatFloat(f, 'f', -1, 64)) <= 14 }

// bindProduct adds a real as an integer times powers of two, which is exact.
func bindProduct(s *statement, f float64) {
	fraction, exponent := math.Frexp(f)
	mantissa := int64(fraction * (1 << 53))
	zeros := bits.TrailingZeros64(uint64(mantissa))
	exponent += zeros - 53
	operator := " * ?"
	if exponent < 0 {
		operator, exponent = " / ?", -exponent
	}
	s.add("(? * 1.0", record.Int(mantissa>>zeros))
	for ; exponent > 0; exponent -= 62 {
		s.add(operator, record.Int(1<<min(exponent, 62)))
	}
	s.add(")")
}

// isBrokenText reports whether a value is text that is not UTF-8. Such a value ends every result
// of Corrosion that has it, also for Corrosion's own clients.
func isBrokenText(v record.Value) bool { return v.Type == record.Text && !utf8.ValidString(v.Data) }
