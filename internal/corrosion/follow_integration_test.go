//go:build integration

package corrosion_test

import "testing"

func TestFollowCopiesMoreThanAPageAndAChangeset(t *testing.T) {
	if testing.Short() {
		t.Skip("copies 4,100 rows, which takes a minute under the race detector")
	}
	t.Parallel()
	m := startMove(t, corrosionSchema)
	m.agent.Exec(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 4100)
		INSERT INTO ports SELECT CAST(i % 7 AS BLOB), i, iif(i % 100 = 0, CAST(printf('%.60000c', 'x') AS BLOB), i) FROM n`)
	m.once().ends(0, "4100 rows in Corrosion; wrote 4100")
	m.agent.NewDisk()
	m.once(back, overwrite, allowShrink, tables("ports")).ends(0, "4100 rows in Firebreak; wrote 4100")
	m.compare(back).ends(0)
}
