package pgselect_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgcatalog/pgselect"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// The tests of package pgcatalog run the translations, and compare their results.

// catalog has the view v, the empty relation e, and the function twice.
type catalog struct{}

func (catalog) Relation(_, name string) (pgselect.Relation, bool) {
	views := map[string]string{"v": "SELECT 1 a, ARRAY['x'] b, true c", "e": ""}
	view, ok := views[name]
	return pgselect.Relation{View: view}, ok
}

func (catalog) Function(name string) (pgselect.Function, bool) {
	return pgselect.Function{SQL: "($1 + $1)"}, name == "twice"
}

func TestTranslationIsBounded(t *testing.T) {
	nested := func(open string, n int) string {
		return "SELECT " + strings.Repeat(open, n) + "1" + strings.Repeat(")", n)
	}
	for name, sql := range map[string]string{
		"depth":   nested("(", 5000),
		"growth":  nested("twice(", 60),
		"tokens":  "SELECT 1 IN (1" + strings.Repeat(",1", 20_000) + ")",
		"columns": "SELECT *" + strings.Repeat(",*", 500) + " FROM v",
		"tables":  "SELECT 1 FROM v" + strings.Repeat(",v", 100),
		"WITH":    "WITH v AS (SELECT 1)" + strings.Repeat(", v AS (SELECT 1 FROM v x, v y)", 60) + " SELECT 1 FROM v",
	} {
		_, err := pgselect.Translate(catalog{}, sql, nil)
		if e, ok := errors.AsType[*sqlstate.Error](err); !ok || e.Code != sqlstate.OverLimit {
			t.Errorf("%s: %v, want a limit", name, err)
		}
	}
}

// FuzzTranslate wants that no name and no string of the client becomes SQL.
func FuzzTranslate(f *testing.F) {
	f.Add(`SELECT a AS secret, b[1], 'secret', $1, CASE c WHEN 't' THEN twice(a) END FROM v "secret" LEFT JOIN e ON e.secret ORDER BY secret`, "'secret")
	f.Add(`WITH secret(x) AS (VALUES (1)) SELECT unnest(b), x::text FROM secret, v WHERE a OPERATOR(pg_catalog.=) ANY($1) UNION ALL (SELECT * FROM e) LIMIT 1`, "{1}")
	f.Add(`SELECT ARRAY(SELECT n FROM unnest(b) WITH ORDINALITY u(secret, n)), CAST(a AS regclass) NOT IN (1) FROM v JOIN v w USING (a) GROUP BY 1`, "")
	f.Fuzz(func(t *testing.T, sql, arg string) {
		s, err := pgselect.Translate(catalog{}, sql, []record.Value{record.Of(arg)})
		if err != nil {
			return
		}
		for _, token := range sqltext.Lex(s.SQL) {
			if token.Is("secret") || token.Is(";") || token.Kind == sqltext.Name || token.Kind == sqltext.Comment || token.Kind == sqltext.Parameter {
				t.Fatalf("%q is in %s", token.Text, s.SQL)
			}
		}
	})
}
