package corrosion

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/host/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

// leaseTime is how long the lease of a follower outlasts its process.
const leaseTime = 30 * time.Second

// lease keeps two followers at one node from copying the same rows in opposite
// directions. Each would mistake a new row of its target for one that its source has
// deleted, and delete it. Leases are rows of a table of that node alone.
type lease struct {
	node *Node
	back bool
	id   string
}

// errOpposite ends a follower.
var errOpposite = errors.New("another follower copies its rows in the opposite direction, " +
	"and each would delete the other's new rows")

func newLease(cfg Config) lease { return lease{cfg.Node, cfg.Back, rand.Text()} }

// takeLease adds the lease of follower ?1 on table ?2, in direction ?3, with filter ?4, for ?5 seconds.
// It adds nothing if a follower in the other direction has an overlapping filter.
const takeLease = `INSERT INTO _followers SELECT ?1, ?2, ?3, ?4, unixepoch() + ?5 WHERE NOT EXISTS
	(SELECT 1 FROM _followers WHERE name = ?2 AND back <> ?3 AND
		(lower(filter) IN ('', 'true') OR lower(?4) IN ('', 'true') OR filter = ?4))`

// dropLeases deletes the leases of one follower, and all that have expired.
const dropLeases = "DELETE FROM _followers WHERE id = ? OR until < unixepoch()"

// renew takes or extends the lease on the tables of pairs. It assumes that different
// filters select different rows.
func (l lease) renew(ctx context.Context, pairs []pair) error {
	statements := []statement{
		sqlOf("CREATE TABLE IF NOT EXISTS _followers (id TEXT, name TEXT, back INTEGER, filter TEXT, until INTEGER)"),
		sqlOf(dropLeases, record.Of(l.id)),
	}
	for _, p := range pairs {
		statements = append(statements, sqlOf(takeLease, record.Of(l.id), record.Of(p.name.Node),
			record.Of(l.back), record.Of(p.from.filter), record.Int(int64(leaseTime/time.Second))))
	}
	answer, err := l.node.transact(ctx, statements, true)
	if err != nil {
		return nodeError(err)
	}
	results := answer.GetResults()
	for i, p := range pairs {
		if at := i + 2; at >= len(results) || results[at].GetRowsAffected() == 0 {
			return exit.With(exit.Usage, fmt.Errorf("table %s: %w: stop that one first; if it was killed, wait %v",
				p.name.Agent, errOpposite, leaseTime))
		}
	}
	return nil
}

// keepAlive renews the lease until ctx ends, and calls lost if a follower in the opposite
// direction has taken it.
func (l lease) keepAlive(ctx context.Context, pairs []pair, lost func(error)) {
	for backoff.Wait(ctx, schemaEvery) == nil {
		if err := l.renew(ctx, pairs); errors.Is(err, errOpposite) {
			lost(err)
		}
	}
}

// copiedBack reports whether a follower at the node copies rows of a table to Corrosion.
func copiedBack(ctx context.Context, node database, n Name) (bool, error) {
	rows, err := node.query(ctx,
		sqlOf("SELECT 1 FROM _followers WHERE name = ? AND back AND until >= unixepoch()", record.Of(n.Node)))
	return len(rows) > 0, err
}

// release gives up the lease, and drops the table after the last one. If that fails,
// the lease expires.
func (l lease) release(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	_, _ = l.node.transact(ctx, []statement{sqlOf(dropLeases, record.Of(l.id))}, true)
	if others, err := l.node.query(ctx, sqlOf("SELECT 1 FROM _followers LIMIT 1")); err == nil && len(others) == 0 {
		_, _ = l.node.transact(ctx, []statement{sqlOf("DROP TABLE _followers")}, true)
	}
}
