package ddl

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemaplan"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemarecord"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/layout"
)

// ErrSchemaMoved refuses a load because the schema has changed since its plan was made.
var ErrSchemaMoved = errors.New("the schema has changed since the plan was made: plan again")

// ErrSchemaRests refuses a load while nodes with another version of the program could not apply
// it.
var ErrSchemaRests = errors.New("the schema cannot be changed while another version of the program")

// Load describes a load of schema files.
type Load struct {
	Tables []schema.Table // tables of all files
	Drop   []string       // tables that the files drop: see [schemaplan.Load]
	Whole  bool           // create all tables of the files, even those that another node has dropped
	Add    bool           // only add to the region's tables: ignore the last load, and do not replace it
	Who    string         // who loads the files, for the history
	Hash   string         // of the plan to carry out; empty for any plan

	// May returns an error if the definitions of a plan must not be written now; nil means that they may.
	May func([]schemarecord.Definition) error
}

// Plan lists the changes of a load, and their cost on this node.
type Plan struct {
	schemaplan.Plan
	Costs []Cost // one for each step
}

// PlanSchema returns what a load would change.
func (k *Schema) PlanSchema(ctx context.Context, l Load) (Plan, error) {
	p, err := k.planSchema(ctx, l)
	if err != nil {
		return Plan{}, fmt.Errorf("plan schema: %w", err)
	}
	return p, nil
}

func (k *Schema) planSchema(ctx context.Context, l Load) (out Plan, err error) {
	if !k.cfg.On {
		return out, ErrNoDefinitions
	}
	// The inputs of a plan never change, so it is made without the write lock.
	load := schemaplan.Load{Files: l.Tables, Drop: l.Drop, Whole: l.Whole}
	err = k.db.Locked(func() error {
		if err := k.Refresh(); err != nil {
			return err
		}
		if l.Add {
			load.Now = k.set
			return nil
		}
		loaded, any, err := k.db.Loaded()
		load.Now, load.Overruled, load.First = k.set, k.overruled, !any && !l.Whole
		load.Loaded = slices.DeleteFunc(loaded, k.droppedBySQL)
		return err
	})
	if err == nil {
		out.Plan, err = schemaplan.Make(load)
	}
	if err == nil {
		err = errors.Join(checkDefinitions(out.Define), k.db.Locked(func() error { return k.checkNames(out.Plan) }))
	}
	if err == nil && l.May != nil && len(out.Define) > 0 {
		err = l.May(out.Define)
	}
	if !l.Add {
		out.Notes = append(out.Notes, out.Missing...)
	}
	if err == nil {
		out.Notes = append(out.Notes, warnings(out.Plan, l.Tables)...)
		err = k.db.Read(ctx, func(c *dbfile.Conn) (err error) {
			out.Costs, err = costsOf(c, out.Plan)
			return err
		})
	}
	return out, err
}

// droppedBySQL reports whether a user has dropped a local table after its file was removed.
func (k *Schema) droppedBySQL(t schema.Table) bool {
	if !t.NoFile || t.Kind != 0 {
		return false
	}
	columns, err := dbfile.Columns(k.db.Conn(), t.Name)
	return err == nil && len(columns) == 0
}

// warnings returns notes about new columns whose type does not mean what one might expect.
func warnings(p schemaplan.Plan, files []schema.Table) (out []schemaplan.Note) {
	for _, s := range p.Steps {
		i := slices.IndexFunc(files, func(t schema.Table) bool { return t.Name == s.Table })
		if i < 0 || s.Act != schemaplan.CreateTable && s.Act != schemaplan.AddColumn {
			continue
		}
		t := files[i]
		if s.Act == schemaplan.AddColumn {
			t.Key, t.Columns = nil, slices.DeleteFunc(slices.Clone(t.Columns), func(c schema.Column) bool { return c.Name != s.Name })
		}
		for _, text := range sqlfile.Warnings([]schema.Table{t}) {
			out = append(out, schemaplan.Note{Table: t.Name, Text: strings.TrimPrefix(text, "table "+t.Name+": ")})
		}
	}
	return out
}

// checkDefinitions refuses definitions that no node would accept.
func checkDefinitions(all []schemarecord.Definition) error {
	var errs []error
	for _, d := range all {
		row := d.Row()
		_, err := schemarecord.Read(row, sqlfile.ParseSQL)
		if n := len(row[4].Data); n > schemarecord.MaxBody {
			errs = append(errs, &schema.Refusal{Rule: schema.RuleLimit, Table: d.Table.Name, Why: fmt.Sprintf("its definition of %d bytes is over the limit of %d", n, schemarecord.MaxBody), Remedy: "split the table in two"})
		} else if err != nil {
			errs = append(errs, &schema.Refusal{Rule: schema.RuleSyntax, Table: d.Table.Name, Why: err.Error()})
		}
	}
	return errors.Join(errs...)
}

// checkNames refuses names that local tables and indexes already have.
func (k *Schema) checkNames(p schemaplan.Plan) error {
	var errs []error
	for _, d := range p.Define {
		if d.Dropped {
			continue
		}
		names := []string{d.Table.Name}
		for _, x := range d.Table.Indexes {
			names = append(names, x.Name)
		}
		for _, n := range names {
			r, err := k.db.Conn().Row(`SELECT 1 FROM sqlite_schema WHERE lower(name) = ?`, n)
			if err != nil {
				return err
			}
			if r != nil && !k.defined(n) {
				errs = append(errs, &schema.Refusal{Rule: schema.RuleNameTaken, Table: d.Table.Name, Why: fmt.Sprintf("a local table or index on this node is already named %s", n),
					Remedy: "drop the local one with SQL, or give the new one another name"})
			}
		}
	}
	return errors.Join(errs...)
}

// defined reports whether a table of users, or one of its indexes, has a name.
func (k *Schema) defined(name string) bool {
	return slices.ContainsFunc(k.db.Tables().All, func(t *layout.Table) bool {
		return t.User && (t.Name == name || slices.ContainsFunc(t.Indexes, func(x schema.Index) bool { return x.Name == name }))
	})
}

// HasLoadedSchema reports whether this node has ever loaded schema files.
func (k *Schema) HasLoadedSchema(ctx context.Context) (has bool, err error) {
	err = k.db.Locked(func() (err error) {
		_, has, err = k.db.Loaded()
		return err
	})
	return has, err
}

// maxReplans is how often a load makes a new plan if the schema changes meanwhile, as when several
// nodes load the same files.
const maxReplans = 10

// LoadSchema loads schema files: it applies what has changed in them since the last load on this
// node. It returns once the change is durable and in effect here, except for steps that fail. If
// the load is refused, nothing changes.
func (k *Schema) LoadSchema(ctx context.Context, l Load) (Plan, error) {
	p, err := k.loadPlanned(ctx, l)
	for range maxReplans {
		if l.Hash != "" || !errors.Is(err, ErrSchemaMoved) {
			break
		}
		p, err = k.loadPlanned(ctx, l)
	}
	if err != nil {
		return p, fmt.Errorf("load schema: %w", err)
	}
	return p, nil
}

// loadPlanned makes a plan and carries it out, unless the schema changes meanwhile.
func (k *Schema) loadPlanned(ctx context.Context, l Load) (Plan, error) {
	p, err := k.planSchema(ctx, l)
	switch {
	case err != nil:
		return p, err
	case l.Hash != "" && l.Hash != p.Hash:
		return p, ErrSchemaMoved
	case len(l.Who) > 200:
		return p, &schema.Refusal{Rule: schema.RuleLimit, Why: "the author name (who) of the schema change is over the limit of 200 bytes"}
	}
	var files *Files
	if !l.Add {
		files = &Files{p.Plan, slices.Concat(l.Tables, p.Kept)}
	}
	err = k.db.Define(ctx, p.Define, l.Who, files)
	if errors.Is(err, store.ErrOvertaken) {
		return p, fmt.Errorf("%w (%w)", ErrSchemaMoved, err)
	}
	if err == nil && len(p.Define) > 0 {
		err = k.waitForSteps(ctx, p)
	}
	return p, err
}

// waitForSteps runs the steps of a load at once, and waits for them.
func (k *Schema) waitForSteps(ctx context.Context, p Plan) error {
	err := k.db.Locked(func() error {
		if err := k.Refresh(); err != nil {
			return err
		}
		ops, err := k.steps()
		k.asleep = false
		for _, o := range ops {
			if slices.ContainsFunc(p.Define, func(d schemarecord.Definition) bool { return d.Table.ID == o.Want.ID }) {
				k.requested[o.id()] = true
			}
		}
		return err
	})
	return errors.Join(err, k.WaitSchema(ctx))
}

// CheckDefinition returns an error if a row of the table of definitions is invalid.
func (k *Schema) CheckDefinition(row store.Row) error {
	d, err := schemarecord.Read(row, sqlfile.ParseSQL)
	if err == nil && k.cfg.On {
		k.read[rowName(row)] = d
	}
	return err
}

// UnknownTableSeen is called when a record of an unknown table arrives. The table may be a dropped
// one, which is created again to keep its records.
func (k *Schema) UnknownTableSeen(id record.TableID) {
	if k.hides[id] {
		k.newUnknown, k.asleep = true, false
	}
}

// LintFiles checks schema files without a node. It returns the error with which a load into an
// empty region would fail, and warnings about surprising definitions.
func LintFiles(files []sqlfile.File) (warnings []string, err error) {
	tables, err := sqlfile.Parse(files)
	if err != nil {
		return nil, err
	}
	p, err := schemaplan.Make(schemaplan.Load{Files: tables, Now: &schemarecord.Set{}})
	if err == nil {
		err = checkDefinitions(p.Define)
	}
	if err != nil {
		return nil, err
	}
	return sqlfile.Warnings(tables), nil
}
