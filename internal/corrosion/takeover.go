package corrosion

import (
	"context"
	"errors"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// A node may have followed tables without agreements and without _followed_versions. The follower that
// wrote them made each row equal to Corrosion's. Without agreements, its successor would keep every row that
// Corrosion has changed since. So the first --from with the same filter takes the node's rows for the agreed ones.

const (
	inheritedSuffix = " inherited"

	// markInherited marks the tables of a --from that has left no _followed_versions.
	markInherited = "REPLACE INTO _followed SELECT name || '" + inheritedSuffix + "', filter FROM _followed " +
		"WHERE NOT EXISTS (SELECT 1 FROM sqlite_schema WHERE name = '_followed_versions')"
)

// takeOver removes the table's mark. It first records the agreements, unless the node may have writers.
func (p pair) takeOver(ctx context.Context) error {
	node, mark := p.node().db, record.Of(p.name.Node+inheritedSuffix)
	rows, err := node.query(ctx, sqlOf("SELECT filter FROM _followed WHERE name = ?", mark))
	if err != nil || len(rows) == 0 {
		return err
	}
	if !p.back && rows[0][0].Data == p.from.filter {
		// Such a node has this table of leases only while a follower runs, or after one was killed.
		leases, err := node.query(ctx, sqlOf("SELECT 1 FROM _followers WHERE name = ? AND back", record.Of(p.name.Node)))
		if _, absent := errors.AsType[*refusal](err); absent || err == nil && len(leases) == 0 {
			err = p.agreeOnNodeRows(ctx, mark)
		}
		if err != nil {
			return err
		}
	}
	_, err = node.exec(ctx, []statement{sqlOf("DELETE FROM _followed WHERE name = ?", mark)})
	return err
}

// agreeOnNodeRows records each row of the node that has no agreement, as long as the mark exists.
func (p pair) agreeOnNodeRows(ctx context.Context, mark record.Value) error {
	h, s := newHasher(p), sender{pair: p}
	return p.to.scan(ctx, func(rows [][]record.Value) error {
		writes := make([]write, len(rows))
		for i, row := range rows {
			k := keyOf(row[:p.to.keys])
			agree := p.agreed.replace(k, agreement{}, agreement{}.next(h.digest(row)))
			agree.add(" AND EXISTS (SELECT 1 FROM _followed WHERE name = ?)", mark)
			writes[i] = write{k, []statement{agree}}
		}
		_, err := s.send(ctx, &p.agreed.table, writes)
		return err
	})
}
