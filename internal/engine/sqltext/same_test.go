package sqltext_test

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
)

func TestSameIgnoresSpellingAndNothingElse(t *testing.T) {
	names := []string{"v", "null", "a b", "ä", "Ä", "1"}
	for _, c := range []struct {
		a, b string
		same bool
	}{
		{`upper(v)`, `UPPER /* c */ ( "V" )`, true},
		{`[a b] != x'AB'`, "`A B`<>X'ab'", true},
		{`v == 1e3 AND v NOT NULL`, `v = 1E3 and v NOTNULL`, true},
		{`v IS DISTINCT FROM NULL`, `v IS NOT NULL`, true},
		{`v IS NOT DISTINCT FROM 1`, `v IS 1`, true},
		{`"lower"(v) COLLATE "nocase"`, `lower(v) COLLATE NOCASE`, true},
		{`v = "it's"`, `v = 'it''s'`, true},
		{`v DEFAULT current_time`, `v DEFAULT CURRENT_TIME`, true},

		{`v = 'a'`, `v = 'A'`, false},
		{`v = 'a b'`, `v = 'a  b'`, false},
		{`v = "x"`, `v = "X"`, false}, // strings, because no column has that name
		{`v = "true"`, `v = true`, false},
		{`v = 'v'`, `v = "v"`, false},
		{`v IS "null"`, `v IS null`, false},
		{`v = "1"`, `v = 1`, false},
		{`v = 'ab'`, `v = x'ab'`, false},
		{`v / 2`, `v / 2.0`, false},
		{`ä`, `Ä`, false},
		{`v DEFAULT "V"`, `v DEFAULT v`, false},
		{`v <= 1`, `v < 1`, false},
	} {
		if got := sqltext.Same(c.a, c.b, names); got != c.same {
			t.Errorf("Same(%s, %s) = %v", c.a, c.b, got)
		}
	}
}

func FuzzSameIgnoresALeadingComment(f *testing.F) {
	for _, sql := range []string{`upper("v") != ''`, `[] " `, "`--`", `DEFAULT "`, `[ ]`, `[/*]`} {
		f.Add(sql)
	}
	f.Fuzz(func(t *testing.T, sql string) {
		if !sqltext.Same(sql, "/**/ "+sql, nil) {
			t.Errorf("%q differs from itself", sql)
		}
	})
}
