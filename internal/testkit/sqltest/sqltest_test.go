package sqltest_test

import (
	"math/rand/v2"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	"github.com/firebreak-dev/firebreak/internal/testkit/sqltest"
)

func TestResultsDoNotDependOnTheOrderOfRegions(t *testing.T) {
	judge := sqltest.NewJudge(t)
	reversed := sqltest.NewJudge(t, "nrt", "iad", "ams")
	statements := sqltest.Everyday()
	for seed := range seeded.Range(t, 1000) {
		statements = append(statements, sqltest.Draw(rand.New(rand.NewPCG(seed, 0))))
	}
	empty := 0
	for _, s := range statements {
		got, err := reversed.Answer(s)
		if err == nil {
			err = judge.Check(s, got)
		}
		if err != nil {
			t.Error(err)
		}
		if len(got.Rows) == 0 {
			empty++
		}
	}
	if empty > len(statements)/3 {
		t.Errorf("%d of %d results are empty, and so prove little", empty, len(statements))
	}
}

func TestJudgeRejectsWrongAnswers(t *testing.T) {
	judge := sqltest.NewJudge(t)
	s := sqltest.Statement{SQL: "SELECT count(*) AS n FROM vms GROUP BY region ORDER BY 1", Ordered: true}
	for name, values := range map[string][]any{
		"right":       {int64(62), int64(94), int64(144)},
		"wrong order": {int64(62), int64(144), int64(94)},
		"wrong type":  {int64(62), int64(94), 144.0},
		"too few":     {int64(62), int64(94)},
		"too many":    {int64(62), int64(94), int64(144), int64(144)},
	} {
		got := sqltest.Result{Columns: []string{"n"}}
		for _, v := range values {
			got.Rows = append(got.Rows, []record.Value{record.Of(v)})
		}
		if err := judge.Check(s, got); (err == nil) != (name == "right") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
