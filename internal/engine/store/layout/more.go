package layout

import (
	"cmp"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

// A row may not show all cells of its record. The others are kept in the column _fb_more of the
// metadata, so that the record can be passed on unchanged. They are:
//
//   - cells of columns that the table does not have;
//   - cells of columns that were added later, until FillColumns sets them in the row;
//   - cells of a column that is being dropped, as a copy;
//   - NULL for a NOT NULL column: the record has no cell, and the row shows a zero value.

// Column returns the column with an id; nil if it is in the key or unknown.
func (t *Table) Column(id record.ColumnID) *Column {
	i, found := slices.BinarySearchFunc(t.Stored, id, func(c Column, id record.ColumnID) int {
		return cmp.Compare(c.ID, id)
	})
	if !found {
		return nil
	}
	return &t.Stored[i]
}

// MarksAbsent reports whether the cell x only says that the record has none for c.
func (c *Column) MarksAbsent(x record.Cell) bool {
	return c.NotNull && c.Absent.Type == record.Null && x.Value.Type == record.Null
}

// WithMore adds to the cells of a row those that the row does not show.
func (t *Table) WithMore(row store.Row, cells []record.Cell, more []byte) ([]record.Cell, error) {
	err := record.EachCell(string(more), func(x record.Cell) {
		switch c := t.Column(x.Column); {
		case c == nil:
			cells = append(cells, x)
		case c.MarksAbsent(x):
			if row[c.At].Equal(c.missing) {
				cells = slices.DeleteFunc(cells, func(o record.Cell) bool { return o.Column == c.ID })
			}
		case row[c.At].Equal(c.Absent):
			cells = append(cells, x)
		}
	})
	return cells, err
}

// FillColumns sets columns that were added after the row was written, from the cells that the row
// did not show. It reports whether there were any.
func (t *Table) FillColumns(row store.Row, more []byte) (changed bool, err error) {
	err = record.EachCell(string(more), func(x record.Cell) {
		c := t.Column(x.Column)
		if c != nil && !c.Dropping && !c.MarksAbsent(x) && row[c.At].Equal(c.Absent) && !x.Value.Equal(c.Absent) {
			row[c.At], changed = x.Value, true
		}
	})
	return changed, err
}

// Carry returns the cells to keep beside a row that this node writes: those of unknown columns,
// and of columns that are being dropped.
func (t *Table) Carry(row store.Row, more []byte) ([]byte, error) {
	var cells []record.Cell
	err := record.EachCell(string(more), func(x record.Cell) {
		if t.Column(x.Column) == nil {
			cells = append(cells, x)
		}
	})
	for _, c := range t.Stored {
		if c.Dropping && !row[c.At].Equal(c.Absent) {
			cells = append(cells, record.Cell{Column: c.ID, Value: row[c.At]})
		}
	}
	if err != nil || len(cells) == 0 {
		return nil, err
	}
	return record.EncodeCells(cells), nil
}
