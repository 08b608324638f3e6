package pgvalue_test

import (
	"math"
	"math/big"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgtype"
	"pgregory.net/rapid"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
)

var resultTypes = []pgvalue.Type{pgvalue.Unknown, pgvalue.Bool, pgvalue.Int8, pgvalue.Float8, pgvalue.Numeric, pgvalue.Bytea, pgvalue.Text}

func TestEveryNumberOfAMixedColumnArrivesExactly(t *testing.T) {
	number := rapid.OneOf(
		rapid.Map(rapid.Int64(), record.Int), rapid.Map(rapid.Int64Range(0, 1), record.Int),
		rapid.Map(rapid.Int64Range(1<<53-2, 1<<53+2), record.Int),
		rapid.Map(rapid.Float64(), func(f float64) record.Value { return record.Of(f) }), rapid.Just(record.Of(math.Inf(-1))),
	)
	exact := func(v record.Value) *big.Float {
		if v.Type == record.Integer {
			return new(big.Float).SetInt64(v.Int)
		}
		return big.NewFloat(v.Real)
	}
	seeded.Check(t, func(t *rapid.T) {
		values := rapid.SliceOfN(number, 1, 4).Draw(t, "values")
		var kinds pgvalue.Kinds
		for _, v := range values {
			kinds.Add(v)
		}
		typ := kinds.Choose(rapid.SampledFrom(resultTypes).Draw(t, "expected"))
		for _, v := range values {
			data, err := pgvalue.AppendBinary([]byte{}, typ, v)
			if err != nil {
				t.Fatal(err)
			}
			fromBinary, err1 := pgvalue.FromBinary(typ, data)
			fromText, err2 := pgvalue.FromText(typ, string(pgvalue.AppendText(nil, typ, v)))
			for _, got := range []record.Value{fromBinary, fromText} {
				if v.Type == record.Real && got.Type == record.Integer { // the shortest digits of a large real number
					got = record.Of(float64(got.Int))
				}
				if err1 != nil || err2 != nil || got.Type == record.Text || exact(got).Cmp(exact(v)) != 0 {
					t.Fatalf("%v as %v returns as %v (%v, %v)", v, typ, got, err1, err2)
				}
			}
		}
	})
}

func TestParametersOfOtherTypes(t *testing.T) {
	at := time.Date(2020, 1, 2, 3, 4, 5, 6000, time.FixedZone("", 3600))
	for _, c := range []struct {
		oid   uint32
		value any
		want  string
	}{
		{pgtype.Int2OID, int16(-7), "-7"},
		{pgtype.Float4OID, float32(0.5), "0.5"},
		{pgtype.VarcharOID, "007", "'007'"},
		{pgtype.TimestamptzOID, at, "'2020-01-02 02:04:05.000006'"},
		{pgtype.DateOID, at, "'2020-01-02'"},
		{pgtype.UUIDOID, [16]byte{15: 1}, "'00000000-0000-0000-0000-000000000001'"},
		{pgtype.JSONOID, `{"b": 1, "a": 2}`, `'{"b": 1, "a": 2}'`},
		{pgtype.JSONBOID, `{"b": 1, "a": 2}`, `'{"b": 1, "a": 2}'`},
		{pgtype.Int4ArrayOID, []*int32{new(int32(1)), nil}, "'[1,null]'"},
		{pgtype.Float8ArrayOID, []float64{1, math.Inf(1)}, "'[1.0,9e999]'"},
		{pgtype.ByteaArrayOID, [][]byte{{0xff}}, `'[["ff"]]'`},
	} {
		text, _ := pgtype.NewMap().Encode(c.oid, pgtype.TextFormatCode, c.value, nil)
		data, _ := pgtype.NewMap().Encode(c.oid, pgtype.BinaryFormatCode, c.value, nil)
		fromText, err1 := pgvalue.FromText(pgvalue.Type(c.oid), string(text))
		fromBinary, err2 := pgvalue.FromBinary(pgvalue.Type(c.oid), data)
		if a, b := schema.Literal(fromText), schema.Literal(fromBinary); a != c.want || b != c.want {
			t.Errorf("%v: %s (%v) from text, %s (%v) from binary; want %s", c.value, a, err1, b, err2, c.want)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(uint16(pgtype.TextArrayOID), []byte(`{{"a\"",NULL},{b,c}}`))
	f.Add(uint16(pgtype.Int8ArrayOID), []byte("[1:2000000000]={1}"))
	f.Add(uint16(pgtype.Int4ArrayOID), []byte("\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x17\x7f\xff\xff\xff\x00\x00\x00\x01"))
	f.Add(uint16(pgtype.NumericOID), []byte("\x00\x01\x7f\xff\x00\x00\x00\x00\x00\x01"))
	f.Add(uint16(pgtype.TimestamptzOID), []byte("2020-01-02 03:04:05Z"))
	f.Fuzz(func(t *testing.T, oid uint16, data []byte) {
		if v, err := pgvalue.FromText(pgvalue.Type(oid), string(data)); err == nil {
			for _, to := range append(resultTypes, pgvalue.Timestamp, pgvalue.JSON) {
				_, _ = pgvalue.Cast{Type: to, Sized: true, Size: len(data) / 2}.Apply(v, pgvalue.Type(oid))
			}
		}
		_, _ = pgvalue.FromBinary(pgvalue.Type(oid), data)
	})
}
