package table

import (
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/fleet/jsoncolumn"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
)

// ViewDescriptions says which rows of fleet_current a write can change. It must agree with the SQL of
// [Views]. A test compares both.
func ViewDescriptions() []schema.View {
	return []schema.View{{
		Name: Current, Table: Machines, Computed: []string{"resources", "metadata"},
		Dependencies: []schema.Dependency{
			{Table: Machines, Shared: []string{"id"}, Matters: changes(takeoverOf)},
			{Table: Workers, Matters: changes(termOf)},
		},
	}}
}

// changes returns a function that reports whether two rows differ in a property.
func changes[T comparable](property func([]record.Value) T) func(before, after []record.Value) bool {
	return func(before, after []record.Value) bool { return property(before) != property(after) }
}

// Indexes in the rows of fleet_machines and fleet_workers.
var (
	epochAt    = machines().Index("epoch")
	stateAt    = machines().Index("state")
	whyAt      = machines().Index("why")
	movedToAt  = machines().Index("moved_to")
	capacityAt = workers().Index("capacity")
)

// takeover has the columns with which a row of fleet_machines hides the rows of other workers.
type takeover struct{ epoch, state, why, movedTo record.Value }

// takeoverOf returns zero for a row that cannot hide another.
func takeoverOf(row []record.Value) takeover {
	if row == nil || row[epochAt].Int <= 1 {
		return takeover{}
	}
	return takeover{row[epochAt], row[stateAt], row[whyAt], row[movedToAt]}
}

// termOf returns the term in a row of fleet_workers as JSON, or "" if it has none. If SQLite may read
// the capacity in another way than Go, as with repeated keys, it returns the whole capacity.
func termOf(row []record.Value) string {
	if row == nil {
		return ""
	}
	capacity := row[capacityAt].Data
	hasEscapes := strings.Contains(capacity, `\u`)
	terms := strings.Count(capacity, `"term"`)
	switch {
	case terms == 0 && !hasEscapes:
		return ""
	case terms > 1, hasEscapes, strings.Count(capacity, `"`+trait.Key+`"`) > 1, jsoncolumn.Check("capacity", capacity) != nil:
		return capacity
	}
	return string(objectOf(string(objectOf(capacity)[trait.Key]))["term"])
}
