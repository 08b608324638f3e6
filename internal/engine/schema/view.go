package schema

import "github.com/firebreak-dev/firebreak/internal/engine/record"

// View describes an SQL view that selects some rows of one table, and has all of its columns. The
// description says which rows of the view a write can change, so that a subscription checks only those.
// A write to a row of Table can always change the view's row with the same key.
type View struct {
	Name         string       // in lower case
	Table        string       // in lower case
	Computed     []string     // columns whose value may differ from the table's; never a key column
	Dependencies []Dependency // every other way in which a write changes the view
}

// Dependency says that writes to a table can change rows of a view that have another key.
type Dependency struct {
	Table string // in lower case

	// Shared has the columns in which those rows equal the written row. They are key columns, and
	// Table is then the view's table. Without any, every row of the view may change.
	Shared []string

	// Matters returns false if a write certainly changes no such row. Nil stands for no row.
	Matters func(before, after []record.Value) bool
}
