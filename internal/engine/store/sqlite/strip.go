package sqlite

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemarecord"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// Owner says which node, of which cluster and shard, a database belongs to.
type Owner struct {
	Fleet, Cluster, Shard string
	Node                  record.Node
}

// Stripped describes a database that Strip has prepared.
type Stripped struct {
	Donor    Owner
	Owner    Owner // whose it is now
	Rows     int64 // replicated rows
	Withheld int64
	Unread   []string // tables that this program does not know; their rows are kept and not shown
}

// Strip prepares a restored database for a node, or for the node that it is from if node is empty.
// It removes what belonged to that node alone, including the rows of local tables, and keeps what
// is replicated. No process may have the file open. Tables are those of the store's configuration.
// A damaged file is refused.
func Strip(ctx context.Context, path string, node record.Node, tables []schema.Table) (Stripped, error) {
	out, err := strip(ctx, path, node, tables)
	if what := dbfile.Classify(err); what != nil {
		err = fmt.Errorf("%w: %w", what, err)
	}
	if err != nil {
		return out, fmt.Errorf("prepare restored database %s: %w", path, err)
	}
	return out, nil
}

func strip(ctx context.Context, path string, node record.Node, tables []schema.Table) (out Stripped, err error) {
	lock, err := dbfile.LockFile(path + ".lock")
	if err != nil {
		return out, err
	}
	c, err := dbfile.OpenConn(path, "rw")
	if err != nil {
		return out, errors.Join(err, lock.Release())
	}
	defer func() { err = errors.Join(err, c.Close(), lock.Release(), os.Remove(path+".lock")) }()
	if err := upgradeFile(ctx, c, tables); err != nil {
		return out, err
	}
	if out.Donor, err = owner(c); err != nil {
		return out, err
	}
	err = c.Rows(ctx, "PRAGMA integrity_check(1)", nil, func(r []record.Value) error {
		if r[0].Data != "ok" {
			return fmt.Errorf("%w: %s", ErrDamaged, r[0].Data)
		}
		return nil
	})
	if err != nil {
		return out, err
	}
	if err := count(ctx, c, tables, &out); err != nil {
		return out, err
	}
	out.Owner = out.Donor
	if node != "" {
		out.Owner.Node = node
	}
	if err := c.Script("BEGIN IMMEDIATE"); err != nil {
		return out, err
	}
	if err := forget(ctx, c, out.Owner); err != nil {
		return out, errors.Join(err, c.Script("ROLLBACK"))
	}
	return out, errors.Join(c.Script("COMMIT"), c.MarkRestored())
}

// count adds the numbers of replicated rows and withheld records to out.
func count(ctx context.Context, c *dbfile.Conn, tables []schema.Table, out *Stripped) error {
	known := map[string]bool{schemarecord.TableName: true}
	for _, kept := range []string{keptEffect, keptConfig} {
		users, err := readTables(c, kept)
		if err != nil {
			return err
		}
		tables = slices.Concat(tables, users)
	}
	for _, t := range tables {
		known[t.Name] = true
	}
	names, err := dbfile.TableNames(ctx, c)
	if err == nil {
		err = checkMetadata(names)
	}
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if !names[sidePrefix+name] {
			continue
		}
		if !known[name] {
			out.Unread = append(out.Unread, name)
			continue
		}
		n, err := dbfile.Number(c, "SELECT count(*) FROM "+schema.Quote(name))
		if err != nil {
			return err
		}
		out.Rows += n
	}
	out.Withheld, err = dbfile.Number(c, "SELECT count(*) FROM _fb_withheld")
	return err
}

// owner reads whose database it is.
func owner(c *dbfile.Conn) (Owner, error) {
	id, err := c.Row(`SELECT format, fleet, cluster, lane, node FROM _fb_local_identity`)
	if err != nil {
		return Owner{}, fmt.Errorf("%w: %w", ErrForeign, err)
	}
	if id == nil {
		return Owner{}, fmt.Errorf("%w: it does not record which node it belongs to", ErrForeign)
	}
	if id[0].Int != format {
		return Owner{}, fmt.Errorf("%w: it has data format %d, but this release uses format %d", ErrForeign, id[0].Int, format)
	}
	return Owner{id[1].Data, id[2].Data, id[3].Data, record.Node(id[4].Data)}, nil
}

// forget removes what belonged to the former node alone, and makes owner the new one. What is
// known of replicated tables stays.
func forget(ctx context.Context, c *dbfile.Conn, owner Owner) error {
	names, err := dbfile.TableNames(ctx, c)
	if err != nil {
		return err
	}
	loaded, err := readTables(c, keptLoaded)
	if err != nil {
		return fmt.Errorf("read the last loaded schema: %w", err)
	}
	for name := range names {
		ofFile := func(t schema.Table) bool { return t.Kind == 0 && t.Name == name } // a schema file made it, and makes it again at the next load
		switch {
		case strings.HasPrefix(name, "_litestream_"), slices.ContainsFunc(loaded, ofFile):
			err = c.Script("DROP TABLE " + schema.Quote(name))
		case name == "_fb_local_indexes":
		case name == "_fb_local_schema":
			err = c.Exec(`DELETE FROM _fb_local_schema WHERE name NOT IN (?, ?)`, keptEffect, keptConfig)
		case name == "_fb_local_values":
			err = c.Exec(`DELETE FROM _fb_local_values WHERE name <> ? AND substr(name, 1, ?) <> ?`, valueSaved, int64(len(fillingPrefix)), fillingPrefix)
		case strings.HasPrefix(name, "_fb_local_"), !strings.HasPrefix(name, "_") && !names[sidePrefix+name]:
			err = c.Script("DELETE FROM " + schema.Quote(name))
		}
		if err != nil {
			return err
		}
	}
	// New entries of the log get numbers after the last one that is still there. They must not
	// count as saved.
	if err := c.Exec(`UPDATE _fb_local_values SET value = min(value, (SELECT coalesce(max(n), 0) FROM _fb_log)) WHERE name = ?`, valueSaved); err != nil {
		return err
	}
	return c.Exec(`INSERT INTO _fb_local_identity VALUES (1, ?, ?, ?, ?, ?)`, int64(format), owner.Fleet, owner.Cluster, owner.Shard, string(owner.Node))
}

const sidePrefix = "_fb_rows_"

// Copy writes a consistent copy of the database at path to a new file. A node may have the
// database open.
func Copy(ctx context.Context, path, to string) error {
	// SQLite would create a file that everybody can read, but it accepts an empty one.
	f, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("copy: %s already exists: choose another file name, or move that file away", to)
	} else if err != nil {
		return fmt.Errorf("copy: %w", err)
	}
	if err := f.Close(); err != nil {
		return err
	}
	c, err := dbfile.OpenConn(path, "ro")
	if err == nil {
		_, err = c.All(ctx, "VACUUM INTO ?", record.Of(to))
		err = errors.Join(err, c.Close())
	}
	if err == nil {
		c, err = dbfile.OpenConn(to, "rw")
	}
	if err == nil {
		err = errors.Join(c.MarkRestored(), c.Close())
	}
	if err != nil {
		return errors.Join(fmt.Errorf("copy %s: %w", path, err), os.Remove(to))
	}
	return nil
}

// RestartLog waits until the write-ahead log starts over from its beginning. It runs checkpoints,
// and small writes to make that happen.
func (db *DB) RestartLog(ctx context.Context) error {
	var before, now int64
	for {
		var run <-chan struct{}
		err := db.writer.locked(func() error {
			now = db.file.Log.Used()
			before = max(before, now)
			run = db.file.Log.Checkpoint()
			return nil
		})
		if err == nil && now < before {
			return nil
		}
		if err == nil && run != nil {
			select {
			case <-run:
			case <-ctx.Done():
			}
		}
		if err == nil {
			err = db.writer.write(mode{}, func(w *work) error { return w.c.Exec(sqlPutValue, valueTried, db.cfg.Now().UnixNano()) })
		}
		if err == nil {
			err = backoff.Wait(ctx, 20*time.Millisecond) // somebody reads the log, and each write makes it longer
		}
		if err != nil {
			return fmt.Errorf("reset the write-ahead log: %w", err)
		}
	}
}

// LogBytes returns the size of the part of the write-ahead log that is in use. Its file may be
// larger.
func (db *DB) LogBytes() int64 { return db.file.Log.Used() }
