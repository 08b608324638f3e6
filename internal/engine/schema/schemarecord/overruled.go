package schemarecord

import (
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// TableChange is the last change of a part, with its table.
type TableChange struct {
	Change
	Table string
	ID    record.TableID
}

// String names the change for people.
func (c TableChange) String() string {
	if c.Exists() {
		return fmt.Sprintf("%s %s as %s defined it", c.What, c.Name, c.Node)
	}
	return fmt.Sprintf("the drop of %s %s on %s", c.What, c.Name, c.Node)
}

// History returns the last change of each part of each table, with its SQL.
func (s *Set) History() (out []TableChange) {
	for _, d := range s.all {
		parts := d.parts()
		for _, c := range d.Changes {
			if i := slices.IndexFunc(parts, c.part().sameName); i >= 0 {
				c.SQL = parts[i].SQL
			}
			out = append(out, TableChange{c, d.Table.Name, d.Table.ID})
		}
	}
	return out
}

// Overruled returns those of some changes that s has undone without knowing them: a definition that
// was made apart has won. s knows a change if it has the same result, or a later change of the part.
func (s *Set) Overruled(changes []TableChange) (out []TableChange) {
	for _, d := range s.all {
		parts := d.parts()
		for _, c := range changes {
			if c.ID != d.Table.ID {
				continue
			}
			same := slices.Contains(parts, c.part())
			if !c.Exists() {
				same = !slices.ContainsFunc(parts, c.part().sameName)
			}
			if last := d.Last(c.part()); !same && (last == nil || last.Number <= c.Number) {
				out = append(out, c)
			}
		}
	}
	return out
}

// Confirm returns d with the same table, and with a history that knows the overruled change c.
func (d Definition) Confirm(c Change) Definition {
	d.Changes = append([]Change{c}, d.Changes...) // recordChange numbers its change after the first that it finds
	d.recordChange(c.part(), slices.ContainsFunc(d.parts(), c.part().sameName))
	return d
}

func (c Change) part() Part { return Part{c.What, c.Name, c.SQL} }
