package corrosion

import (
	"context"
	"errors"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

// A node that got a table through a filter lacks the rows of other regions. Copying it back
// without a filter would delete those in Corrosion. So a local table of the node records
// the filters.
const createFollowed = "CREATE TABLE IF NOT EXISTS _followed (name TEXT PRIMARY KEY, filter TEXT)"

// recordFilters remembers through which filters the node gets its tables.
func recordFilters(ctx context.Context, node *Node, pairs []pair) error {
	statements := []statement{sqlOf(createFollowed)}
	for _, p := range pairs {
		statements = append(statements, sqlOf("REPLACE INTO _followed VALUES (?, ?)", record.Of(p.name.Node), record.Of(p.from.filter)))
	}
	_, err := node.transact(ctx, statements, true)
	return nodeError(err)
}

// checkFiltersBack refuses to copy a table back without a filter if it came through one.
func checkFiltersBack(ctx context.Context, node *Node, pairs []pair) error {
	if _, err := node.transact(ctx, []statement{sqlOf(createFollowed)}, true); err != nil {
		return nodeError(err)
	}
	rows, err := node.query(ctx, sqlOf("SELECT name, filter FROM _followed WHERE filter <> ''"))
	if err != nil {
		return err
	}
	for _, p := range pairs {
		for _, r := range rows {
			if r[0].Data == p.name.Node && p.from.filter == "" {
				err = errors.Join(err, fmt.Errorf(
					`table %s: the node got only some of its rows, and --to would delete the others in Corrosion: `+
						`add --where "%[1]s: %s", or --where "%[1]s: true" for all rows`,
					p.name.Agent, r[1].Data))
			}
		}
	}
	if err != nil {
		return exit.With(exit.Usage, err)
	}
	return nil
}
