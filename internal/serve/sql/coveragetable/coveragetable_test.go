package coveragetable_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite/mergedsql"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/coveragetable"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
)

func TestEachRegionIsARow(t *testing.T) {
	parts := []coverage.Part{{Region: "syd", State: coverage.Timeout, Detail: "slow"}, {Region: "ams", State: coverage.Pruned}}
	for listAge, want := range map[time.Duration]string{
		0:         `["ams" "pruned" "1" "" "1"]["syd" "timeout" "0" "slow" "1"]`,
		time.Hour: `["ams" "pruned" "1" "" "0"]["syd" "timeout" "0" "slow" "0"]`,
	} {
		engine := mergedsql.New(t.TempDir())
		sp := engine.Spool()
		defer sp.Close()
		tables := []mergedsql.Table{coveragetable.Empty()}
		if err := coveragetable.Fill(tables, parts, listAge, sp); err != nil {
			t.Fatal(err)
		}
		result, err := engine.Run(t.Context(), mergedsql.Statement{SQL: "SELECT * FROM fleet_coverage", Tables: tables}, sp)
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		err = result.Rows.Each(func(row []record.Value) error {
			got += fmt.Sprintf("%q", sqlvalue.Row(row).Texts())
			return nil
		})
		if err != nil || got != want {
			t.Errorf("got %s, %v\nwant %s", got, err, want)
		}
	}
}
