package schemafile

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemaplan"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemarecord"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/ddl"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// loadIntoDB is the loadFunc for the configured database.
func (f *Follower) loadIntoDB(ctx context.Context, files []sqlfile.File) error {
	tables, err := sqlfile.Parse(files)
	if err != nil {
		return err
	}
	p, err := f.cfg.DB.LoadSchema(ctx, ddl.Load{
		Tables: tables, Drop: sqlfile.Drops(files), Who: "files of " + string(f.cfg.Self), May: f.mayDefine,
	})
	for _, note := range p.Notes {
		f.cfg.Logger.Warn("loaded the schema files with a warning", "dir", f.cfg.Dir, "note", note)
	}
	return err
}

// ErrTablesWouldEnd refuses a new table in a region that has nowhere to keep its rows.
var ErrTablesWouldEnd = errors.New("its rows would end with the last host, because the region has only short-lived hosts, " +
	"and this one writes no checkpoints beyond its own disk: join one permanent host, " +
	"or let the hosts join with --checkpoints s3://BUCKET/PREFIX")

// mayDefine refuses schema changes while nodes of another protocol version run, because those nodes
// would not receive them. It also refuses new tables that no disk would keep.
func (f *Follower) mayDefine(all []schemarecord.Definition) error {
	if others := f.cfg.OtherVersions(); len(others) > 0 {
		return fmt.Errorf("%w runs on %q: upgrade them first (docs/guides/upgrade.md)", ddl.ErrSchemaRests, others)
	}
	lasts := f.cfg.Saved || !fleet.IsShortLived(f.cfg.Self)
	for node, at := range f.cfg.DB.Received().Nodes {
		permanent := !fleet.IsShortLived(node) && !at.Evicted()
		lasts = lasts || permanent
	}
	if i := slices.IndexFunc(all, func(d schemarecord.Definition) bool { return d.Number == 1 }); i >= 0 && !lasts {
		return fmt.Errorf("new table %s: %w", all[i].Table.Name, ErrTablesWouldEnd)
	}
	return nil
}

// Database is the database as the API changes its schema. If the node also loads schema
// files, it adds a note to each plan: the files do not contain the change.
type Database struct {
	*sqlite.DB
	follower *Follower
}

// Database returns the database for the API.
func (f *Follower) Database() Database { return Database{f.cfg.DB, f} }

// SchemaRefused returns why the files are not loaded; empty if they are.
func (d Database) SchemaRefused() string { return d.follower.Refused() }

// PlanSchema plans a change.
func (d Database) PlanSchema(ctx context.Context, l ddl.Load) (ddl.Plan, error) {
	l.May = d.follower.mayDefine
	p, err := d.DB.PlanSchema(ctx, l)
	return d.addNote(p), err
}

// LoadSchema makes a change.
func (d Database) LoadSchema(ctx context.Context, l ddl.Load) (ddl.Plan, error) {
	l.May = d.follower.mayDefine
	p, err := d.DB.LoadSchema(ctx, l)
	return d.addNote(p), err
}

func (d Database) addNote(p ddl.Plan) ddl.Plan {
	if dir := d.follower.cfg.Dir; dir != "" && len(p.Steps) > 0 {
		text := "this node reloads the schema files in " + dir +
			" at every start and whenever they change: update those files too"
		p.Notes = append(p.Notes, schemaplan.Note{Table: p.Steps[0].Table, Text: text})
	}
	return p
}
