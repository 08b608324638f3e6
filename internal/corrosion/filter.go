package corrosion

import (
	"context"
	"errors"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

// The local table _followed has the filter through which the node last got each table. Under the
// table's name with backSuffix, it has the filter through which it was last copied back.
const (
	createFollowed = "CREATE TABLE IF NOT EXISTS _followed (name TEXT PRIMARY KEY, filter TEXT)"
	backSuffix     = " --to"
)

// recordFilters remembers the filters of a follower. Conflict is REPLACE or IGNORE.
func recordFilters(ctx context.Context, node *Node, pairs []pair, conflict string) error {
	if len(pairs) == 0 {
		return nil
	}
	var statements []statement
	for _, p := range pairs {
		name := p.name.Node
		if p.back {
			name += backSuffix
		}
		statements = append(statements, sqlOf("INSERT OR "+conflict+" INTO _followed VALUES (?, ?)", record.Of(name), record.Of(p.from.filter)))
	}
	_, err := node.transact(ctx, statements, false)
	return nodeError(err)
}

// othersCopiedBack reports whether the table is copied back through another filter than that of p.
func (p pair) othersCopiedBack(ctx context.Context) (bool, error) {
	rows, err := p.node().db.query(ctx, sqlOf("SELECT 1 FROM _followed WHERE name = ? AND filter <> ?",
		record.Of(p.name.Node+backSuffix), record.Of(p.from.filter)))
	return len(rows) > 0, err
}

// checkFiltersBack refuses to copy a table back without a filter if it came through one. The node
// lacks the rows of other regions, and --overwrite would delete those in Corrosion.
func checkFiltersBack(ctx context.Context, node *Node, pairs []pair) error {
	rows, err := node.query(ctx, sqlOf("SELECT name, filter FROM _followed WHERE filter <> ''"))
	if err != nil {
		return err
	}
	for _, p := range pairs {
		for _, r := range rows {
			if r[0].Data == p.name.Node && p.from.filter == "" {
				err = errors.Join(err, fmt.Errorf(
					`table %s: the node has only the rows that match a filter used in an earlier run: add --where "%[1]s: %s", or --where "%[1]s: true" for all rows`,
					p.name.Agent, r[1].Data))
			}
		}
	}
	if err != nil {
		return exit.With(exit.Usage, err)
	}
	return nil
}
