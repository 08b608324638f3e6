package pgvalue

import (
	"encoding/binary"
	"encoding/hex"
	"math"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// AppendText appends the text form of v in a column of type t. V is not NULL, and fits t.
func AppendText(b []byte, t Type, v record.Value) []byte {
	switch {
	case t == Bool:
		return append(b, "ft"[v.Int])
	case t == Timestamp, t == Timestamptz:
		at, _ := parseTime(v.Data)
		b = at.UTC().AppendFormat(b, time.DateTime+".999999")
		if t == Timestamptz {
			b = append(b, "+00"...)
		}
		return b
	case v.Type == record.Integer:
		return strconv.AppendInt(b, v.Int, 10)
	case v.Type == record.Real:
		return appendReal(b, t, v.Real)
	case v.Type == record.Blob:
		return hex.AppendEncode(append(b, `\x`...), []byte(v.Data))
	}
	return append(b, v.Data...)
}

// appendReal appends the shortest digits that give f again.
func appendReal(b []byte, t Type, f float64) []byte {
	switch size := math.Abs(f); {
	case math.IsInf(f, 1):
		return append(b, "Infinity"...)
	case math.IsInf(f, -1):
		return append(b, "-Infinity"...)
	case t != Numeric && f != 0 && (size < 1e-4 || size >= 1e15):
		return strconv.AppendFloat(b, f, 'e', -1, 64)
	}
	return strconv.AppendFloat(b, f, 'f', -1, 64)
}

// AppendBinary appends the binary form of v in a column of type t. V is not NULL, and fits t.
func AppendBinary(b []byte, t Type, v record.Value) ([]byte, error) {
	switch t {
	case Bool:
		return append(b, byte(v.Int)), nil
	case Int8:
		return binary.BigEndian.AppendUint64(b, uint64(v.Int)), nil
	case Float8:
		if v.Type == record.Integer {
			v.Real = float64(v.Int)
		}
		return binary.BigEndian.AppendUint64(b, math.Float64bits(v.Real)), nil
	case Date, Timestamp, Timestamptz:
		at, _ := parseTime(v.Data)
		return types().Encode(uint32(t), pgtype.BinaryFormatCode, at.UTC(), b)
	case Bytea:
		return append(b, v.Data...), nil
	case Numeric:
		var n pgtype.Numeric
		if err := n.Scan(string(AppendText(nil, t, v))); err != nil {
			return nil, err
		}
		return pgtype.NumericCodec{}.PlanEncode(nil, pgtype.NumericOID, pgtype.BinaryFormatCode, n).Encode(n, b)
	case pgtype.TextArrayOID, pgtype.Int8ArrayOID, pgtype.BoolArrayOID:
		m := types()
		var array pgtype.Array[any]
		if err := m.Scan(uint32(t), pgtype.TextFormatCode, []byte(v.Data), &array); err != nil {
			return nil, err
		}
		return m.Encode(uint32(t), pgtype.BinaryFormatCode, array, b)
	}
	return AppendText(b, t, v), nil
}
