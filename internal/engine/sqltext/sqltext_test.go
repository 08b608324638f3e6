package sqltext_test

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
)

func TestSingleFindsTheEnd(t *testing.T) {
	for in, want := range map[string]string{
		"SELECT 1":                          "SELECT 1",
		"SELECT 1;":                         "SELECT 1",
		"SELECT ';' ; -- done; really":      "SELECT ';' ",
		"/* a; */ SELECT [;], \";\", `;` ;": "/* a; */ SELECT [;], \";\", `;` ",
		"SELECT 'it''s;';;":                 "SELECT 'it''s;'",
	} {
		if got, keyword, err := sqltext.Single(in); err != nil || got != want || keyword != "SELECT" {
			t.Errorf("%q: %q, %q, %v", in, got, keyword, err)
		}
	}
}
