package schemafile

import (
	"context"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemaplan"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/ddl"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
)

// loadIntoDB is the loadFunc for the configured database.
func (f *Follower) loadIntoDB(ctx context.Context, files []sqlfile.File, keep bool) (kept []string, err error) {
	tables, err := sqlfile.Parse(files)
	if err != nil {
		return nil, parseError{err}
	}
	gone, err := f.cfg.DB.LoadedBeside(ctx, files, tables)
	if err != nil {
		return nil, err
	}
	if keep {
		for _, t := range gone {
			kept, tables = append(kept, t.Name), append(tables, t)
		}
	}
	p, err := f.cfg.DB.LoadSchema(ctx, ddl.Load{
		Tables: tables, Who: "files of " + string(f.cfg.Self), May: f.checkOneVersion,
	})
	for _, note := range p.Notes {
		f.cfg.Logger.Warn("loaded the schema files with a warning", "dir", f.cfg.Dir, "note", note)
	}
	return kept, err
}

// checkOneVersion refuses schema changes while nodes of another protocol version run,
// because those nodes would not receive them.
func (f *Follower) checkOneVersion() error {
	if others := f.cfg.OtherVersions(); len(others) > 0 {
		return fmt.Errorf("%w runs on %q: upgrade them first (docs/guides/upgrade.md)", ddl.ErrSchemaRests, others)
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
	p, err := d.DB.PlanSchema(ctx, l)
	return d.addNote(p), err
}

// LoadSchema makes a change, unless nodes of another protocol version run.
func (d Database) LoadSchema(ctx context.Context, l ddl.Load) (ddl.Plan, error) {
	l.May = d.follower.checkOneVersion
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
