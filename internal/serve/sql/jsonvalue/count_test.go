package jsonvalue_test

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/jsonvalue"
)

func TestOnlyDecodedValuesCount(t *testing.T) {
	list := func(n int) string { return "[1" + strings.Repeat(",1", n-1) + "]" }
	for _, c := range []struct {
		name, body string
		most       int
		refused    bool
	}{
		{"the longest list", list(120_000), 200_000, false},
		{"one item more", list(120_001), 200_000, true},
		{"two lists, with themselves", "[" + list(4) + "," + list(4) + "]", 10, false},
		{"one value more", "[" + list(4) + "," + list(5) + "]", 10, true},
		{"the bytes of a blob", "[[" + list(200_000) + "]]", 10, false},
		{"commas in a text", `["\",,,,,,,,,,,,[{"]`, 1, false},
	} {
		if err := jsonvalue.CheckCount([]byte(c.body), 2, c.most); (err != nil) != c.refused {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}

func FuzzCheckCount(f *testing.F) {
	for _, body := range []string{`]],,[[[[`, `"\`, `{"a":[1,{"b":2}]}`} {
		f.Add([]byte(body))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		if err := jsonvalue.CheckCount(body, 2, len(body)); err != nil && len(body) < 120_000 {
			t.Errorf("%q has more values than bytes: %v", body, err)
		}
	})
}
