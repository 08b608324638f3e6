package sqlite

import (
	"errors"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
)

// format is the version of the internal tables. A change of them needs a new one.
const format = 6

const identityTable = `CREATE TABLE IF NOT EXISTS _fb_local_identity (
	one INTEGER PRIMARY KEY CHECK (one = 1), format INTEGER NOT NULL, fleet TEXT NOT NULL,
	cluster TEXT NOT NULL, lane TEXT NOT NULL, node TEXT NOT NULL) STRICT`

var engineTables = []string{
	identityTable,
	// Incarnations, by the numbers that stand for them in rows and log. The columns shared and
	// floor are the version vector and the tombstone horizon.
	`CREATE TABLE IF NOT EXISTS _fb_writers (
		id INTEGER PRIMARY KEY, node TEXT NOT NULL, boot INTEGER NOT NULL, bits INTEGER NOT NULL,
		shared INTEGER NOT NULL, floor INTEGER NOT NULL, UNIQUE (node, boot, bits)) STRICT`,
	// The position of each node: incarnation and sequence.
	`CREATE TABLE IF NOT EXISTS _fb_nodes (node TEXT PRIMARY KEY, w INTEGER NOT NULL, v INTEGER NOT NULL) STRICT, WITHOUT ROWID`,
	`CREATE TABLE IF NOT EXISTS _fb_log (n INTEGER PRIMARY KEY, w INTEGER NOT NULL, v INTEGER NOT NULL, kind INTEGER NOT NULL, wall INTEGER NOT NULL, data BLOB NOT NULL) STRICT`,
	`CREATE TABLE IF NOT EXISTS _fb_withheld (
		tbl INTEGER NOT NULL, key BLOB NOT NULL, foreign_w INTEGER NOT NULL,
		w INTEGER NOT NULL, v INTEGER NOT NULL, wall INTEGER NOT NULL, kind INTEGER NOT NULL, ord BLOB NOT NULL,
		del INTEGER NOT NULL, hash BLOB NOT NULL, cells BLOB NOT NULL,
		reason TEXT NOT NULL, detail TEXT NOT NULL, since INTEGER NOT NULL, stub INTEGER NOT NULL,
		PRIMARY KEY (tbl, key, foreign_w)) STRICT, WITHOUT ROWID`,
	`CREATE TABLE IF NOT EXISTS _fb_local_values (name TEXT PRIMARY KEY, value INTEGER NOT NULL) STRICT, WITHOUT ROWID`,
	`CREATE TABLE IF NOT EXISTS _fb_local_boots (
		id INTEGER PRIMARY KEY, boot INTEGER NOT NULL, bits INTEGER NOT NULL, start INTEGER NOT NULL) STRICT`,
	// Changesets that were being merged when a process ended, and records that were merged alone.
	`CREATE TABLE IF NOT EXISTS _fb_local_suspects (
		node TEXT NOT NULL, boot INTEGER NOT NULL, bits INTEGER NOT NULL, v INTEGER NOT NULL,
		PRIMARY KEY (node, boot, bits, v)) STRICT, WITHOUT ROWID`,
	`CREATE TABLE IF NOT EXISTS _fb_local_crashes (
		hash BLOB PRIMARY KEY, crashes INTEGER NOT NULL, tried INTEGER NOT NULL, program TEXT NOT NULL) STRICT, WITHOUT ROWID`,
	// The indexes that schema files have created.
	`CREATE TABLE IF NOT EXISTS _fb_local_indexes (name TEXT PRIMARY KEY) STRICT, WITHOUT ROWID`,
	keptTables,
}

// Names in _fb_local_values. Those of fillingName and droppingName are there too.
const (
	valueSaved  = "saved"  // number of the log entry as of which positions and vector are saved
	valueClean  = "clean"  // 1 if the file was closed properly
	valueSchema = "schema" // schema version: how often the tables have changed
	valueFrom   = "from"   // [store.Age].From
	valueAge    = "age"    // [store.Age].At, when it was saved last
	valueClock  = "clock"  // the hybrid clock, when it was saved last: new writes must be above old tombstones
	valueTried  = "tried"  // never read: see shortenLog
)

const (
	sqlPutValue = `INSERT INTO _fb_local_values (name, value) VALUES (?, ?) ON CONFLICT (name) DO UPDATE SET value = excluded.value`
	sqlFileSize = `SELECT page_count * page_size FROM pragma_page_count, pragma_page_size`
	sqlValue    = `SELECT value FROM _fb_local_values WHERE name = ?`
)

// ErrForeign says that the file is the database of another node, or of another program.
var ErrForeign = errors.New("not this node's database")

// checkIdentity checks that the file belongs to the node of cfg. A new file gets that identity.
func checkIdentity(c *dbfile.Conn, cfg Config) error {
	n, err := c.Row(`SELECT count(*), sum(name = '_fb_local_identity') FROM sqlite_schema`)
	if err != nil {
		return err
	}
	if n[0].Int > 0 && n[1].Int == 0 {
		return fmt.Errorf("%w: it is an SQLite database of another program", ErrForeign)
	}
	if n[0].Int == 0 {
		if err := c.Script("BEGIN IMMEDIATE;" + identityTable); err != nil {
			return err
		}
		err := c.Exec(`INSERT INTO _fb_local_identity VALUES (1, ?, ?, ?, ?, ?)`, int64(format), cfg.Fleet, cfg.Cluster, cfg.Shard, string(cfg.Node))
		if err != nil {
			return errors.Join(err, c.Script("ROLLBACK"))
		}
		return c.Script("COMMIT")
	}
	id, err := c.Row(`SELECT format, fleet, cluster, lane, node FROM _fb_local_identity`)
	if err != nil {
		return err
	}
	if id == nil {
		return fmt.Errorf("%w: it does not record which node it belongs to", ErrForeign)
	}
	if id[0].Int != format {
		return fmt.Errorf("%w: it has data format %d, but this release uses format %d", ErrForeign, id[0].Int, format)
	}
	for i, w := range []struct{ what, want string }{
		{"fleet", cfg.Fleet}, {"cluster", cfg.Cluster}, {"lane", cfg.Shard}, {"node", string(cfg.Node)},
	} {
		if got := id[i+1].Data; got != w.want {
			return fmt.Errorf("%w: it belongs to %s %q, not %q", ErrForeign, w.what, got, w.want)
		}
	}
	return nil
}

// value reads a number from _fb_local_values; zero if there is none.
func value(c *dbfile.Conn, name string) (int64, error) {
	v, err := c.Row(sqlValue, name)
	if err != nil || v == nil {
		return 0, err
	}
	return v[0].Int, nil
}
