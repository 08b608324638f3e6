package sqlvalue_test

import (
	"encoding/json"
	"math"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
)

func TestEveryValueIsReadAsItIsPrinted(t *testing.T) {
	for _, v := range []record.Value{
		{}, {Type: record.Integer, Int: math.MinInt64}, {Type: record.Integer, Int: 9007199254740993}, {Type: record.Real, Real: 2}, {Type: record.Real, Real: 1e300},
		{Type: record.Real, Real: math.Inf(1)}, {Type: record.Real, Real: math.Inf(-1)}, {Type: record.Text, Data: "a\"<\x00\u2028"}, {Type: record.Text, Data: "\uFFFD"},
		{Type: record.Text, Data: "\xff"}, {Type: record.Text}, {Type: record.Blob}, {Type: record.Blob, Data: "\x00\xff"},
	} {
		raw := sqlvalue.AppendJSON(nil, v)
		if got, err := sqlvalue.ParseJSON(raw); err != nil || got != v {
			t.Errorf("%s is read as %+v, %v", raw, got, err)
		}
	}
}

func TestJSONThatIsNoValueOfOursIsTextOrRefused(t *testing.T) {
	text := func(s string) record.Value { return record.Value{Type: record.Text, Data: s} }
	for raw, want := range map[string]record.Value{
		`{"a":"00"}`: text(`{"a":"00"}`), `[1, 2]`: text(`[1, 2]`), `{"blob":"00","x":"00"}`: text(`{"blob":"00","x":"00"}`),
		`true`: {Type: record.Integer, Int: 1}, `false`: {Type: record.Integer}, `1e2`: {Type: record.Real, Real: 100},
	} {
		if got, err := sqlvalue.ParseJSON(json.RawMessage(raw)); err != nil || got != want {
			t.Errorf("%s: %+v %v", raw, got, err)
		}
	}
	for _, raw := range []string{"", "9223372036854775808", "1e999", `"\ud800"`} {
		if got, err := sqlvalue.ParseJSON(json.RawMessage(raw)); err == nil {
			t.Errorf("%s is read as %+v", raw, got)
		}
	}
}

func TestEachFormOfARowIsAsDocumented(t *testing.T) {
	var row sqlvalue.Row
	for _, v := range []any{nil, -7, 2.0, 1e21, math.Inf(-1), "007", "<é\n\u2028", "\xff", []byte{0, 255}} {
		row = append(row, record.Of(v))
	}
	raw, err := row.MarshalJSON()
	want := `[null,-7,2.0,1e+21,{"real":"-inf"},"007","<é\n\u2028",{"text":"ff"},{"blob":"00ff"}]`
	if err != nil || string(raw) != want {
		t.Errorf("JSON: %s, %v", raw, err)
	}
	if got := strings.Join(row.Texts(), " "); got != "NULL -7 2.0 1e+21 -inf 007 <é\n\u2028 \xff x'00ff'" {
		t.Errorf("text: %q", got)
	}
	for _, v := range row[:6] {
		if got := sqlvalue.ParseField(sqlvalue.Field(v)); got != v {
			t.Errorf("CSV: %v is read as %v", v, got)
		}
	}
}
