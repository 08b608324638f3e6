package table

import (
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/fleet/jsoncolumn"
)

// Views returns the SQL of the view fleet_current. It selects the rows of
// fleet_machines that claim.Resolve considers current. A test compares both. Of the rows of a shared
// source, it selects those of one worker: see Replica. The SQL works with SQLite 3.40 and later.
func Views() []string {
	return []string{`CREATE VIEW "fleet_current" AS
SELECT ` + readableColumns(machines()) + `
FROM "fleet_machines" AS m WHERE m."state" <> 'ended' AND NOT EXISTS (
  SELECT 1 FROM "fleet_machines" AS o WHERE o."id" = m."id" AND o."epoch" > m."epoch" AND o."epoch" > 1
    AND (o."state" IN ('started', 'moved') OR o."epoch" = 9223372036854775807
      OR o."state" = 'ended' AND o."why" = 'moved' AND o."moved_to" <> ''))
  AND (instr(m."metadata", '"shared":true') = 0
    OR iif(json_valid(m."metadata"), json_type(m."metadata", '$.firebreak.shared'), NULL) IS NOT 'true'
    OR m."worker" = (SELECT w."worker" FROM "fleet_workers" AS w
      WHERE iif(json_valid(w."capacity"), json_type(w."capacity", '$.firebreak.term'), NULL) = 'integer'
      ORDER BY json_extract(w."capacity", '$.firebreak.term') DESC, w."worker" DESC LIMIT 1))`}
}

// readableColumns lists the columns of a table with the alias m, so that SQLite can read all its JSON,
// also in stored rows with empty text or too deep an object.
func readableColumns(t schema.Table) string {
	var list []string
	for _, c := range slices.Concat(t.Key, t.Columns) {
		value := "m." + schema.Quote(c.Name)
		if jsoncolumn.Is(t.Name, c.Name) {
			value = jsoncolumn.Select(value)
		}
		list = append(list, value+" AS "+schema.Quote(c.Name))
	}
	return strings.Join(list, ", ")
}
