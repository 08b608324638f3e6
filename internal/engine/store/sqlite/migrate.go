package sqlite

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/layout"
	"github.com/firebreak-dev/firebreak/internal/host/system/mount"
)

// migrate upgrades the file to the current format, if it has format 5. That takes one
// transaction, so the file is unchanged if it fails.
func (db *DB) migrate(ctx context.Context) error {
	path := db.cfg.Path
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	c, err := dbfile.OpenConn(path, "rw")
	if err != nil {
		return err
	}
	was, err := isFormat5(c)
	if err == nil && was {
		err = db.upgradeFile(ctx, c)
	}
	return errors.Join(err, c.Close())
}

// isFormat5 reports whether the file is a node's database in format 5.
func isFormat5(c *dbfile.Conn) (bool, error) {
	r, err := c.Row(`SELECT count(*) FROM sqlite_schema WHERE name = '_fb_local_identity'`)
	if err != nil || r[0].Int == 0 {
		return false, err
	}
	r, err = c.Row(`SELECT format FROM _fb_local_identity`)
	return err == nil && r != nil && r[0].Int == 5, err
}

// errUpgrade marks the error of an upgrade. The file is unchanged then.
var errUpgrade = errors.New("upgrade")

func (db *DB) upgradeFile(ctx context.Context, c *dbfile.Conn) error {
	path, start := db.cfg.Path, time.Now()
	id, err := c.Row(`SELECT fleet, cluster, lane, node FROM _fb_local_identity`)
	if err != nil {
		return err
	}
	was, want := Owner{id[0].Data, id[1].Data, id[2].Data, record.Node(id[3].Data)}, Owner{db.cfg.Fleet, db.cfg.Cluster, db.cfg.Shard, db.cfg.Node}
	if was != want {
		return fmt.Errorf("%w: it belongs to %+v, not %+v", ErrForeign, was, want)
	}
	err = roomFor(path)
	if err == nil {
		err = upgradeFile(ctx, c, db.cfg.Tables)
	}
	if err != nil {
		return fmt.Errorf("%w from format 5 to %d: %w", errUpgrade, format, err)
	}
	db.cfg.Logger.Info("database upgraded", "path", path, "took", time.Since(start))
	return nil
}

// roomFor returns an error if the disk has no room for an upgrade. That needs space for a log of
// about half the size of the file.
func roomFor(path string) error {
	need := int64(16 << 20) // minimum, for a nearly empty file
	for _, part := range []string{path, path + "-wal"} {
		if fi, err := os.Stat(part); err == nil {
			need += fi.Size() / 2
		}
	}
	if free := mount.SpaceOf(filepath.Dir(path)).Free; free < need {
		return fmt.Errorf("the upgrade needs %d MB of disk space, but only %d MB are free: free some space and start again: %w", need>>20, free>>20, unix.ENOSPC)
	}
	return nil
}

// upgradeFile upgrades a file of format 5 in one transaction, and leaves others as they are.
// Tables are those of the store's configuration.
func upgradeFile(ctx context.Context, c *dbfile.Conn, tables []schema.Table) error {
	if is, err := isFormat5(c); err != nil || !is {
		return err
	}
	if err := c.Script("BEGIN IMMEDIATE"); err != nil {
		return err
	}
	err := (&upgrade{c: c, ctx: ctx, now: time.Now().UnixMilli()}).run(tables)
	c.ForgetStatements()
	if err != nil {
		return errors.Join(err, c.Script("ROLLBACK"))
	}
	return c.Script("COMMIT")
}

// upgrade is the transaction that upgrades a file from format 5.
type upgrade struct {
	c   *dbfile.Conn
	ctx context.Context
	now int64 // Unix milliseconds
}

func (u *upgrade) run(configured []schema.Table) error {
	if err := dropViews(u.c); err != nil { // every start creates them again
		return err
	}
	tables, err := u.tables(configured)
	if err == nil {
		err = u.definitions()
	}
	if err != nil {
		return err
	}
	for _, t := range tables {
		if err := u.side(t); err != nil {
			return fmt.Errorf("table %s: %w", t.Name, err)
		}
	}
	starts, nodes, err := u.received()
	if err != nil {
		return err
	}
	withheld, err := u.withheld()
	if err != nil {
		return err
	}
	// Clients that have seen all changes can continue their feeds. The others have to start again,
	// as the new log has no old entries.
	if err := u.c.Script(`INSERT INTO _fb_local_boots (boot, bits, start) SELECT 0, 0, sequence FROM _fb_local_feed ORDER BY sequence DESC LIMIT 1`); err != nil {
		return err
	}
	for _, name := range []string{"_fb_closed", "_fb_rows__fb_closed", "_fb_void", "_fb_rows__fb_void", "_fb_writers", "_fb_nodes", "_fb_withheld", "_fb_local_feed", "_fb_local_suspects", "_fb_local_crashes"} {
		if err := u.c.Script("DROP TABLE IF EXISTS " + name); err != nil {
			return err
		}
	}
	u.c.ForgetStatements()
	if err := u.c.Script(engineTables...); err != nil {
		return err
	}
	for _, x := range []struct {
		sql  string
		rows dbfile.Batch
	}{{sqlPutStart, starts}, {sqlPutPosition, nodes}, {sqlPutWithheld, withheld}} {
		if _, _, err := u.c.Many(x.sql, &x.rows); err != nil {
			return err
		}
	}
	left, err := u.c.Row(`SELECT group_concat(name, ', ') FROM sqlite_schema WHERE type = 'table' AND name LIKE '\_fb\_rows\_%' ESCAPE '\' AND sql LIKE '%\_fb\_hash%' ESCAPE '\'`)
	if err == nil && left[0].Type != record.Null {
		err = fmt.Errorf("%w: it does not record the kind (owned or shared) of these tables: %s", ErrDamaged, left[0].Data)
	}
	if err != nil {
		return err
	}
	return u.c.Exec(`UPDATE _fb_local_identity SET format = ?`, int64(format))
}

// tables returns the replicated tables that the file may have.
func (u *upgrade) tables(configured []schema.Table) ([]schema.Table, error) {
	all := slices.Clone(configured)
	for _, kept := range []string{keptLoaded, keptEffect, keptConfig} {
		tables, err := u.kept(kept)
		if err != nil {
			return nil, err
		}
		if kept != keptLoaded {
			all = append(all, tables...)
		}
	}
	seen := map[string]bool{}
	return slices.DeleteFunc(all, func(t schema.Table) bool {
		had := seen[t.Name]
		seen[t.Name] = true
		return had || t.Kind == 0
	}), nil
}

// side rewrites the metadata table of a replicated table.
func (u *upgrade) side(s schema.Table) error {
	there, err := isReplicated(u.c, s.Name)
	if err != nil || !there {
		return err
	}
	t := layout.NewTable(s)
	if err := u.c.Script("ALTER TABLE " + t.Metadata + " RENAME TO _fb_old;" + t.DDL()[0]); err != nil {
		return err
	}
	key := layout.List(keyNames(t))
	from := fmt.Sprintf("_fb_w, _fb_v, _fb_wall, _fb_ord, CASE WHEN _fb_del THEN %d ELSE 0 END, _fb_more, %s FROM _fb_old", u.now, key)
	if t.Kind == record.Owned {
		from = fmt.Sprintf("_fb_more, %s FROM _fb_old WHERE _fb_more IS NOT NULL AND NOT _fb_del", key)
	}
	return u.c.Script(fmt.Sprintf("INSERT INTO %s (%s, %s) SELECT %s; DROP TABLE _fb_old", t.Metadata, t.MetadataColumns(), key, from))
}
