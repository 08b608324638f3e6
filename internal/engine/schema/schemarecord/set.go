package schemarecord

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
)

// Set contains the definition of every table that exists or existed. The zero
// value is empty. Immutable.
type Set struct {
	all []Definition // sorted by name, then the highest first
}

// With returns the set with more definitions. Each replaces a lower definition
// of the same table.
func (s *Set) With(more ...Definition) *Set {
	out := &Set{all: slices.Clone(s.all)}
	for _, d := range more {
		if i := slices.IndexFunc(out.all, func(o Definition) bool { return o.Table.ID == d.Table.ID }); i < 0 {
			out.all = append(out.all, d)
		} else if compare(d, out.all[i]) > 0 {
			out.all[i] = d
		}
	}
	slices.SortFunc(out.all, func(a, b Definition) int {
		if a.Table.Name != b.Table.Name {
			return cmp.Compare(a.Table.Name, b.Table.Name)
		}
		return cmp.Or(-compare(a, b), cmp.Compare(a.Table.ID, b.Table.ID))
	})
	return out
}

// compare orders definitions as the ranked table orders their rows.
func compare(a, b Definition) int {
	if n := cmp.Or(cmp.Compare(a.Number, b.Number), cmp.Compare(b.Made, a.Made)); n != 0 {
		return n
	}
	return cmp.Compare(a.Row()[3].Data, b.Row()[3].Data)
}

// All returns the definitions, sorted by name, then the highest first.
func (s *Set) All() []Definition { return s.all }

// Named returns the highest definition with a name that is not dropped.
func (s *Set) Named(name string) (Definition, bool) {
	for _, d := range s.all {
		if d.Table.Name == name && !d.Dropped {
			return d, true
		}
	}
	return Definition{}, false
}

// Matching returns the definition of the table that has the name, kind and key of
// t. It prefers one that is not dropped.
func (s *Set) Matching(t schema.Table) (last Definition, known bool) {
	for _, d := range s.all {
		if d.Table.Identity(0) == t.Identity(0) && (!known || last.Dropped && !d.Dropped) {
			last, known = d, true
		}
	}
	return last, known
}

// Next returns the number for the next definition of a table name.
func (s *Set) Next(name string) uint64 {
	for _, d := range s.all {
		if d.Table.Name == name {
			return d.Number + 1
		}
	}
	return 1
}

// Hash returns equal values for equal sets.
func (s *Set) Hash() [16]byte {
	h := sha256.New()
	for _, d := range s.all {
		_, _ = fmt.Fprintf(h, "%x %x %x\n", d.Table.ID, d.Number, d.Row()[3].Data)
	}
	return [16]byte(h.Sum(nil)[:16])
}

// Schema is the schema that results from a set of definitions.
type Schema struct {
	Tables []schema.Table // tables that users see, with ids, sorted by name
	Hidden []schema.Table // tables whose rows are kept but not shown, as Hide returns them
	Idle   []Idle         // tables and indexes that are defined but not in effect
}

// Idle is a table or index that is defined but not in effect.
type Idle struct {
	Part
	Table string
	Why   string // reason
	Taken bool   // another table or index has its name
}

// HiddenName returns the name of the table that keeps the rows of a table that
// is not shown, because it was dropped or another table has its name.
func HiddenName(id record.TableID) string { return fmt.Sprintf("_fb_gone_%016x", uint64(id)) }

// Hide returns the hidden form of t. It has only the key columns; the other
// values are kept as those of unknown columns.
func Hide(t schema.Table) schema.Table {
	return schema.Table{Name: HiddenName(t.ID), Kind: t.Kind, Key: t.Key, Strict: t.Strict, WithoutRowID: t.WithoutRowID, ID: t.ID}
}

// Assemble returns the resulting schema: for each name, the highest definition
// that is not dropped.
func (s *Set) Assemble() Schema {
	var out Schema
	for _, d := range s.all {
		n := len(out.Tables)
		taken := n > 0 && out.Tables[n-1].Name == d.Table.Name
		switch top := PartsOf(d.Table)[0]; {
		case d.Dropped:
		case taken:
			out.Idle = append(out.Idle, Idle{top, d.Table.Name, "two nodes defined this table differently, and the other definition is in effect; copy the definition in effect into the schema files, or use another table name. The definition that is not in effect: " + top.SQL, true})
		case n == schema.MaxTables:
			out.Idle = append(out.Idle, Idle{top, d.Table.Name, fmt.Sprintf("table limit reached (%d)", schema.MaxTables), false})
		default:
			out.Tables = append(out.Tables, d.Table)
			continue
		}
		out.Hidden = append(out.Hidden, Hide(d.Table))
	}
	out.nameIndexes()
	return out
}

// nameIndexes removes indexes whose name a table or an earlier index has.
func (o *Schema) nameIndexes() {
	taken := map[string]bool{}
	for _, t := range o.Tables {
		taken[t.Name] = true
	}
	for i := range o.Tables {
		t := &o.Tables[i]
		var kept []schema.Index
		for _, x := range t.Indexes {
			if taken[x.Name] {
				o.Idle = append(o.Idle, Idle{Part{Index, x.Name, x.SQL(t.Name)}, t.Name, "another index or table has the same name; drop one of them", true})
				continue
			}
			taken[x.Name] = true
			kept = append(kept, x)
		}
		t.Indexes = kept
	}
}
