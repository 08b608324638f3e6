package sqlite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemarecord"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/ddl"
	"github.com/firebreak-dev/firebreak/internal/engine/store/layout"
	"github.com/firebreak-dev/firebreak/internal/engine/store/throttle"
)

// quickCheckMax is the size of a file, in bytes, that can be checked in about a tenth of a second.
// Larger files that were not closed properly are checked while the store already serves.
const quickCheckMax = 32 << 20

// Open opens the database of cfg, or creates it, and takes a new incarnation. It returns an error
// if the file is in use, damaged, or belongs to another fleet, cluster, shard or node. Close ends
// the goroutines that it starts.
func Open(ctx context.Context, cfg Config) (*DB, error) {
	if err := cfg.validate(); err != nil {
		return nil, fmt.Errorf("store config: %w", err)
	}
	cfg = cfg.withDefaults()
	db, err := openSound(ctx, cfg)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", cfg.Path, err)
	}
	return db, nil
}

// openSound opens the file. If that is damaged and cfg.SetAside is set, it renames the file and
// opens an empty one.
func openSound(ctx context.Context, cfg Config) (*DB, error) {
	lock, err := dbfile.LockFile(cfg.Path + ".lock")
	if err != nil {
		return nil, dbfile.ExplainAccess(cfg.Path, err)
	}
	db, err := open(ctx, cfg, lock)
	if what := dbfile.Classify(err); what != nil {
		err = fmt.Errorf("%w: %w", what, err)
	}
	if errors.Is(err, errUpgrade) {
		err = fmt.Errorf("%w; the file is unchanged", err)
	} else if errors.Is(err, ErrDamaged) && !cfg.SetAside {
		err = fmt.Errorf("%w; move the database file away and start the node again. It will then fetch all data from its peers", err)
	} else if errors.Is(err, ErrDamaged) {
		var to string
		why := err
		if to, err = dbfile.SetAside(cfg.Path, cfg.Now()); err == nil {
			cfg.Logger.Error("database is damaged: it is set aside, and the node starts with an empty one", "path", cfg.Path, "aside", to, "err", why)
			db, err = open(ctx, cfg, lock)
		}
	}
	if err != nil {
		return nil, errors.Join(dbfile.ExplainAccess(cfg.Path, err), lock.Release())
	}
	return db, nil
}

func open(ctx context.Context, cfg Config, lock *dbfile.FileLock) (*DB, error) {
	db := &DB{cfg: cfg, budget: cfg.Budget.bucket(), begun: make(chan struct{}), transaction: make(chan struct{}, 1)}
	db.rewrites = throttle.New(cfg.Budget.Rewrites)
	db.delayLog.Interval = time.Minute
	db.catalogue = newCatalogue(db)
	db.Schema = ddl.New(ddl.Config{Node: cfg.Node, On: cfg.Definitions, Stagger: cfg.Stagger, Logger: cfg.Logger}, db.catalogue)
	db.writer = &writer{db: db, groupTime: groupTime, onCommit: func(record.Changeset) {}}
	db.merger = merger{db: db, hasher: record.NewHasher(cfg.Fleet, cfg.Cluster), maxWithheld: cmp.Or(cfg.MaxWithheld, maxWithheld)}
	db.tender = tender{db: db, kick: make(chan struct{}, 1)}
	db.tender.minLog.Store(minLogBytes)
	db.tender.maxLog.Store(maxLogBytes)
	db.tender.logRoom.Store(minLogBytes / 4)
	db.locals = localTables{db: db}
	var tables []*layout.Table
	for _, s := range cfg.Tables {
		tables = append(tables, layout.NewTable(s))
	}
	if cfg.Definitions {
		t := layout.NewTable(schemarecord.TableOf())
		t.Engine = true
		tables = append(tables, t)
	}
	db.published.tables.Store(layout.NewTableSet(0, tables))
	db.metrics = newMetrics(cfg.Metrics, db)
	db.file = dbfile.New(lock, dbfile.Config{
		Path: cfg.Path, Logger: cfg.Logger, Checkpointed: db.metrics.checkpoints.Inc, Synced: db.metrics.synced,
		Readers: cfg.Limits.Readers, Temp: cfg.Limits.Temp, MaxLog: cfg.Limits.WAL, Cache: cfg.Cache,
	})
	err := db.file.Check()
	if err == nil {
		err = db.prepare(ctx)
	}
	if err == nil {
		err = db.file.Opened()
	}
	if err == nil {
		err = db.metrics.register()
	}
	if err != nil {
		_ = db.file.Close()
		if db.merger.intents != nil {
			_ = db.merger.intents.close()
		}
		return nil, err
	}
	db.ended.Go(db.tender.tend)
	db.ended.Go(db.file.Log.Run)
	db.ended.Go(db.file.StayInPlace)
	if db.file.Unclean {
		db.ended.Go(db.file.CheckServing)
	}
	if !cfg.Peers {
		err = db.Begin(ctx, record.Position{})
	}
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

// prepare opens the file and brings its tables up to date.
func (db *DB) prepare(ctx context.Context) error {
	if err := db.migrate(ctx); err != nil {
		return err
	}
	if err := db.openWriter(ctx); err != nil {
		return err
	}
	c := db.writer.c
	var wider, other []*layout.Table
	var configured []schema.Table
	if err := db.writer.inTransaction(func() (err error) {
		if err = c.Script(engineTables...); err == nil {
			other, err = db.catalogue.addFormer()
		}
		if err != nil {
			return err
		}
		if wider, err = createTables(c, db.tables().All); err != nil {
			return err
		}
		configured = db.Tables()
		if err := db.catalogue.open(); err != nil {
			return err
		}
		return createViews(c, db.tables().All, db.cfg.Views)
	}); err != nil {
		return err
	}
	if err := db.checkUnclean(ctx); err != nil {
		return err
	}
	if err := db.findMetadata(db.tables().All); err != nil {
		return err
	}
	if err := db.load(); err != nil {
		return err
	}
	err := db.writer.write(mode{}, func(w *work) error { return w.newIncarnation(record.Position{}) })
	for _, t := range wider {
		if err == nil {
			err = db.writer.write(mode{}, func(w *work) error { return (&alteration{w}).fillAll(t) })
		}
	}
	if err == nil && len(other) > 0 {
		err = db.writer.write(mode{}, func(w *work) error { return (&alteration{w}).remakeAll(other, configured) })
	}
	if err == nil {
		err = db.merger.retryWithheld()
	}
	if err != nil {
		return err
	}
	db.tender.retryCrashes()
	c.Guard = dbfile.NewGuard(c, false)
	c.Guard.Writable, c.Guard.Local = db.locals.writable, db.locals.has
	return nil
}

// openWriter opens the connection that writes, and checks whose file it is.
func (db *DB) openWriter(ctx context.Context) error {
	if err := db.file.OpenWriter(); err != nil {
		return err
	}
	c := db.file.Writer
	db.writer.c, c.Alive = c, db.cfg.Progress
	db.writer.capture = &capture{tables: db.tables}
	if err := checkIdentity(c, db.cfg); err != nil {
		return err
	}
	if err := c.UnmarkRestored(); err != nil {
		return err
	}
	// A commit does not wait for the disk. Writes that need it call fsync afterwards: see
	// dbfile.File.Sync.
	if err := c.Script(`PRAGMA journal_mode = WAL; PRAGMA wal_autocheckpoint = 0; PRAGMA journal_size_limit = 67108864; PRAGMA recursive_triggers = ON;
		PRAGMA synchronous = NORMAL; PRAGMA temp_store = MEMORY; PRAGMA cache_size = -8192; PRAGMA trusted_schema = ON;
		CREATE TEMP TABLE _fb_probe (one INTEGER PRIMARY KEY, t TEXT, n NUMERIC, r REAL)`); err != nil {
		return err
	}
	if err := db.file.LimitCache(c); err != nil {
		return err
	}
	// This comes after the pragmas, as one of them removes the hook on commits.
	if err := db.writer.capture.register(c); err != nil {
		return err
	}
	all, err := dbfile.TableNames(ctx, c)
	if err != nil {
		return err
	}
	return checkMetadata(all)
}

// load reads what the file has besides rows.
func (db *DB) load() (err error) {
	var left []intent
	if db.merger.intents, left, err = openIntents(db.cfg.Path + ".intents"); err != nil {
		return err
	}
	if err := db.merger.loadSuspects(left); err != nil {
		return err
	}
	if db.writer.st, err = loadState(db.writer.c); err != nil {
		return err
	}
	if err := db.loadAge(); err != nil {
		return err
	}
	if err := db.file.OpenReaders(); err != nil {
		return err
	}
	if db.feed, err = loadFeed(db.writer.c, db.cfg, db.writer.st); err != nil {
		return err
	}
	db.published.incarnation.Store(&record.Incarnation{})
	db.published.progress.Set(db.writer.st.have)
	return nil
}

// findMetadata finds out which owned tables have metadata.
func (db *DB) findMetadata(all []*layout.Table) error {
	for _, t := range all {
		if t.Kind != record.Owned {
			continue
		}
		r, err := db.writer.c.Row("SELECT 1 FROM " + t.Metadata + " LIMIT 1")
		if err != nil {
			return err
		}
		t.HasMetadata.Store(r != nil)
	}
	return nil
}

// checkUnclean checks a file that was not closed properly, so that a torn page is found before
// peers get it.
func (db *DB) checkUnclean(ctx context.Context) error {
	clean, err := db.writer.c.Row(sqlValue, valueClean)
	if err != nil {
		return err
	}
	size, err := db.writer.c.Row(sqlFileSize)
	if err != nil {
		return err
	}
	if clean != nil && clean[0].Int == 0 {
		if db.file.Unclean = size[0].Int > quickCheckMax; !db.file.Unclean {
			if err := dbfile.QuickCheck(ctx, db.writer.c, ""); err != nil {
				return err
			}
		}
	}
	return db.writer.c.Exec(sqlPutValue, valueClean, int64(0))
}
