package grpcapi

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
)

// maxHinted limits the keys that a statement lists. The rows of larger apps are found by a scan.
const maxHinted = 1000

// rowsOfApps returns a table or subquery with at least the rows of some apps: see package apphint.
func (s *Server) rowsOfApps(table string, apps []fleet.App) string {
	slices.Sort(apps)
	keys, at, ok := s.Hub.KeysOfApps(slices.Compact(apps), maxHinted)
	if !ok {
		return table
	}
	return rowsOfKeys(table, keys, at)
}

// rowsOfKeys returns a subquery for the machines with these keys. If the store has changed since
// the keys were read, it has all machines instead, so that a query still sees one moment.
func rowsOfKeys(table string, keys []machineindex.Key, at store.Position) string {
	pairs := make([][2]string, len(keys))
	for i, k := range keys {
		pairs[i] = [2]string{string(k.Worker), string(k.ID)}
	}
	list, _ := json.Marshal(pairs) // strings always encode
	return fmt.Sprintf(`(SELECT m.* FROM json_each(iif(%[1]s, %[2]s, NULL)) AS k
		CROSS JOIN %[3]s AS m ON m.worker = k.value ->> 0 AND m.id = k.value ->> 1
		UNION ALL SELECT m.* FROM (SELECT 1 WHERE NOT %[1]s) CROSS JOIN %[3]s AS m)`,
		sqlite.UnchangedSince(at), schema.Literal(record.Of(string(list))), table)
}
