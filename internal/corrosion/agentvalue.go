package corrosion

import (
	"fmt"
	"math"
	"math/bits"
	"strconv"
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

func (a *Agent) selectExpr(column string) string {
	// The plus sign removes the column's affinity, under which the text 'Inf' is equal to infinity.
	return fmt.Sprintf("CASE +%s WHEN 9e999 THEN x'%x' WHEN -9e999 THEN x'%x' ELSE %[1]s END",
		quote(column), plusInfinity, minusInfinity)
}

func restoreInfinity(cells []record.Value) []record.Value {
	for i, v := range cells {
		if v.Type == record.Blob && v.Data == plusInfinity {
			cells[i] = record.Of(math.Inf(1))
		} else if v.Type == record.Blob && v.Data == minusInfinity {
			cells[i] = record.Of(math.Inf(-1))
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

// hasBrokenText reports whether a row has text that is not UTF-8. Corrosion could
// not return such a row, and so no query of its table.
func hasBrokenText(row []record.Value) bool {
	for _, v := range row {
		if v.Type == record.Text && !utf8.ValidString(v.Data) {
			return true
		}
	}
	return false
}
