//go:build integration

package pgrewrite_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
)

// A test of this size ends only if no step is quadratic.
func TestLargeStatementsAreTranslated(t *testing.T) {
	for _, c := range [][3]string{
		{"INSERT INTO t (n) VALUES ('1')", ", ('1')", ""},
		{"SELECT 1 FROM t WHERE n IN ('1'", ", '1'", ")"},
		{"SELECT '1'", " + '1' = '1'", ""},
		{"SELECT (SELECT 1 AS a", " UNION SELECT a + '1' AS a", ") = '1'"},
		{"SELECT '1'", "::int", ""},
		{"SELECT " + strings.Repeat("(", 50) + "x" + strings.Repeat(" * 0.5)::int", 50), " ", ""},
		{"SELECT x->>'a' IN ($1", ", x->>'a'", ")"},
		{"SELECT 1::numeric", " % 2", ""},
		{"SELECT CAST($1", ",$1", ")"},
		{"SELECT coalesce($1", ",$1", ")"},
		{"SELECT " + strings.Repeat("a.", 50_000) + "a IN (''", ",''", ")"},
	} {
		sql := c[0] + strings.Repeat(c[1], sqltext.MaxStatement/4/len(c[1])) + c[2]
		if s, err := translate(sql); err == nil {
			s.Columns([]string{"a"})
		} else if !strings.Contains(fmt.Sprint(err), "limit") {
			t.Errorf("%.40s: %v", sql, err)
		}
	}
}
