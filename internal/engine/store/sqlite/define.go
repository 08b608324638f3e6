package sqlite

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemaplan"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemarecord"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/ddl"
	"github.com/firebreak-dev/firebreak/internal/engine/store/layout"
	"github.com/firebreak-dev/firebreak/internal/engine/store/throttle"
)

// Define implements [ddl.Database].
func (k *catalogue) Define(ctx context.Context, all []schemarecord.Definition, who string, files *ddl.Files) error {
	_, err := k.db.update(throttle.WithMode(ctx, throttle.Never), mode{large: true}, func(x *tx) error {
		for _, d := range all {
			d, err := x.signed(d, who)
			if err == nil {
				err = x.Put(schemarecord.TableName, d.Row())
			}
			if err != nil {
				return err
			}
		}
		if files == nil {
			return nil
		}
		return x.loaded(files)
	})
	return err
}

// signed adds to a definition who changes it, and when. It also gives it a higher number than a
// withheld one that was discarded.
func (x *tx) signed(d schemarecord.Definition, who string) (schemarecord.Definition, error) {
	table := schemarecord.TableOf().ID
	key, err := record.EncodeKey(record.Of(int64(d.Table.ID)))
	if err != nil {
		return d, err
	}
	withheld, err := x.withheldFor(table, key)
	if err != nil {
		return d, err
	}
	if withheld != nil && withheld.Stub == nil {
		return d, &schema.Refusal{Rule: schema.RuleNumber, Table: d.Table.Name, Why: "this node has received a newer definition of it that this release cannot read",
			Remedy: "upgrade this node, or find the definition with 'firebreak withheld list' and remove it with 'firebreak withheld discard'"}
	}
	if withheld != nil {
		rank, err := record.Key(withheld.Order).Columns()
		if err != nil {
			return d, err
		}
		d.Number = max(d.Number, uint64(rank[0].Int)+1)
	}
	d.Made = max(0, x.db.cfg.Now().UnixMilli())
	d.Changes = slices.Clone(d.Changes)
	for i := range d.Changes {
		if c := &d.Changes[i]; c.Node == "" {
			c.Who, c.Node, c.At = who, x.db.cfg.Node, d.Made
		}
	}
	return d, nil
}

// loaded saves the tables of the files, and creates and drops local tables.
func (x *tx) loaded(f *ddl.Files) error {
	for _, s := range f.Plan.Steps {
		switch s.Act {
		case schemaplan.DropLocal:
			if err := x.c.Script("DROP TABLE IF EXISTS " + schema.Quote(s.Table)); err != nil {
				return err
			}
		case schemaplan.CreateLocal:
			have, err := dbfile.Columns(x.c, s.Table)
			if err == nil {
				err = createLocal(x.c, layout.NewTable(s.Local), have)
			}
			if err != nil {
				return fmt.Errorf("local table %s: %w", s.Table, err)
			}
		}
	}
	x.db.Schema.Changed() // the files may differ from the definitions
	return writeTables(x.c, keptLoaded, f.Tables)
}

// keptOverruled is the name under which overruled changes are saved in _fb_local_schema.
const keptOverruled = "overruled"

// Overruled implements [ddl.Database].
func (k *catalogue) Overruled() (all []schemarecord.TableChange, err error) {
	r, err := k.Conn().Row(sqlKept, keptOverruled)
	if err == nil && r != nil {
		err = json.Unmarshal([]byte(r[0].Data), &all)
	}
	return all, err
}

// SaveOverruled implements [ddl.Database].
func (k *catalogue) SaveOverruled(all []schemarecord.TableChange) error {
	data, _ := json.Marshal(all) // strings and integers cannot fail
	return k.Conn().Exec(sqlKeep, keptOverruled, data)
}
