//go:build integration

package mergedfetch_test

import (
	"flag"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/sqltest"
)

var statements = flag.Uint64("statements", 4000, "how many statements to draw")

func TestManyMoreStatementsAnswerLikeOneDatabase(t *testing.T) {
	if testing.Short() {
		t.Skip("asks thousands of statements, one at a time")
	}
	newFleet(t).checkDrawn(sqltest.NewJudge(t), quickStatements, *statements)
}
