package sqlvalue_test

import (
	"encoding/json"
	"math"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
)

// `{"blob": …}` that is not hexadecimal is refused.
func TestHowAParameterIsReadFollowsFromItsJSONType(t *testing.T) {
	for raw, want := range map[string]record.Value{
		"[]": record.Of("[]"), "[22, 80, 53]": record.Of("[22, 80, 53]"), "[22,80,530]": record.Of("[22,80,530]"), "[0.5]": record.Of("[0.5]"), `["a"]`: record.Of(`["a"]`),
		`{"blob":"00ff"}`: {Type: record.Blob, Data: "\x00\xff"}, `{ "blob" : "" }`: {Type: record.Blob},
		`{"blob":1}`: record.Of(`{"blob":1}`), `{"blob":"00","name":"x"}`: record.Of(`{"blob":"00","name":"x"}`), `{"text":"cafe"}`: record.Of(`{"text":"cafe"}`),
		"null": {}, "7": record.Of(7), "7.0": record.Of(7.0), "1e19": record.Of(1e19), "-9223372036854775808": record.Of(int64(math.MinInt64)), "true": record.Of(1), `"x"`: record.Of("x"),
	} {
		if got, err := sqlvalue.ParseAPI(json.RawMessage(raw)); err != nil || !got.Equal(want) {
			t.Errorf("%s is read as %v, %v; want %v", raw, got, err, want)
		}
	}
	for _, raw := range []string{`{"blob":"hello"}`, "18446744073709551615", "-9223372036854775809"} {
		if v, err := sqlvalue.ParseAPI(json.RawMessage(raw)); err == nil {
			t.Errorf("%s is taken for %v", raw, v)
		}
	}
}

func TestTextsThatDifferAreToldApart(t *testing.T) {
	row := []record.Value{record.Of("caf\xe9"), record.Of("caf\xe8"), record.Of("café"), {Type: record.Blob, Data: "\x01"}}
	if got, want := string(sqlvalue.AppendAPIRow(nil, row)), `[{"text":"636166e9"},{"text":"636166e8"},"café",[1]]`; got != want {
		t.Errorf("a row is %s, want %s", got, want)
	}
}
