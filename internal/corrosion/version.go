package corrosion

import (
	"context"
	"errors"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// versions says which transactions of its cluster an agent has. For each actor it has the highest
// version, and the highest one with no gap below it. On one disk, these numbers only grow.
type versions map[string]int64

// createVersions makes the local table with the versions that cover all agreements of a table.
const createVersions = `CREATE TABLE IF NOT EXISTS _followed_versions
	(name TEXT NOT NULL, actor TEXT NOT NULL, version INTEGER NOT NULL, PRIMARY KEY (name, actor)) WITHOUT ROWID`

const selectAgentVersions = `SELECT hex(site_id), db_version FROM crsql_db_versions UNION ALL
	SELECT hex(site_id) || ' without gaps',
		min(db_version, coalesce((SELECT min(start) - 1 FROM __corro_bookkeeping_gaps WHERE actor_id = site_id), db_version))
	FROM crsql_db_versions`

func readVersions(ctx context.Context, db database, s statement) (versions, error) {
	rows, err := db.query(ctx, s)
	if err != nil {
		return nil, err
	}
	out := versions{}
	for _, r := range rows {
		if len(r) != 2 {
			return nil, fmt.Errorf("read versions: a row from %v has %d cells", db, len(r))
		}
		out[r[0].Data] = r[1].Int
	}
	return out, nil
}

// knownVersions returns what an agent must have, or its rows may be older than the agreed ones.
func (p pair) knownVersions(ctx context.Context) (versions, error) {
	return readVersions(ctx, p.node().db, sqlOf("SELECT actor, version FROM _followed_versions WHERE name = ?", record.Of(p.name.Node)))
}

var errBehind = errors.New("the agent lacks transactions that Corrosion had before, so nothing is copied until it has " +
	"caught up: it may be on a new disk. If they are gone for good, run this command with --once --allow-shrink")

// agentVersions returns the agent's versions, or errBehind if it lacks known ones. It returns nil
// for an agent of a release that has no crsql_db_versions.
func (p pair) agentVersions(ctx context.Context, known versions) (versions, error) {
	now, err := readVersions(ctx, p.agent().db, sqlOf(selectAgentVersions))
	if _, refused := errors.AsType[*refusal](err); refused {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	for actor, version := range known {
		if now[actor] < version {
			return nil, errBehind
		}
	}
	return now, nil
}

// raiseVersions returns the statements that add now to the known versions.
func (p pair) raiseVersions(known, now versions) (out []statement) {
	for actor, version := range now {
		if version > known[actor] {
			out = append(out, sqlOf("INSERT INTO _followed_versions VALUES (?, ?, ?) "+
				"ON CONFLICT DO UPDATE SET version = max(version, excluded.version)",
				record.Of(p.name.Node), record.Of(actor), record.Int(version)))
		}
	}
	return out
}

func (p pair) forgetVersions(ctx context.Context) error {
	_, err := p.node().db.exec(ctx, []statement{sqlOf("DELETE FROM _followed_versions WHERE name = ?", record.Of(p.name.Node))})
	return err
}
