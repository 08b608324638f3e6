package sqlshape_test

import (
	"math/rand/v2"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlshape"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	"github.com/firebreak-dev/firebreak/internal/testkit/sqltest"
)

func TestEveryStatementWhoseAnswerDiffersIsFound(t *testing.T) {
	whole := sqltest.NewJudge(t)
	var regions []*sqltest.Judge
	for _, name := range sqltest.Regions {
		regions = append(regions, sqltest.NewJudge(t, name))
	}
	statements := append(sqltest.Everyday(), sqltest.Statement{SQL: "SELECT id FROM vms, apps WHERE app = name"})
	for seed := range seeded.Range(t, 1000) {
		statements = append(statements, sqltest.Draw(rand.New(rand.NewPCG(seed, 0))))
	}
	for _, s := range statements {
		if sqlshape.CombinesRows(s.SQL) {
			continue
		}
		var union sqltest.Result
		for _, region := range regions {
			part, err := region.Answer(s)
			if err != nil {
				t.Fatal(err)
			}
			union = sqltest.Result{Columns: part.Columns, Rows: append(union.Rows, part.Rows...)}
		}
		if err := whole.Check(s, union); err != nil {
			t.Error(err)
		}
	}
}

func TestFiltersAndQuestionsAboutTheSchemaNeedNoMerging(t *testing.T) {
	for _, sql := range []string{
		"",
		"/* ORDER BY */ SELECT count, \"limit\" FROM t WHERE a IN ('join', 'sum(')",
		"SELECT a IS DISTINCT FROM b, c FROM t",
		"SELECT name FROM sqlite_schema ORDER BY name",
		"SELECT count(*) FROM pragma_table_info('t')",
		"EXPLAIN SELECT count(*) FROM t",
	} {
		if sqlshape.CombinesRows(sql) {
			t.Error(sql)
		}
	}
}
