package record

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/firebreak-dev/firebreak/internal/host/varint"
)

// KeyColumn is the part of a key column that a table's id depends on.
type KeyColumn struct {
	Name, Type string
}

// NewTableID returns the id of a table: the first 64 bits of SHA-256 over its name, its
// kind as a word, the number of key columns, the name and type of each, and number as 8
// bytes. Strings are preceded by their length as an unsigned varint. The caller passes names
// in lower case and types in upper case.
func NewTableID(name string, kind Kind, key []KeyColumn, number uint64) TableID {
	b := varint.AppendString(nil, name)
	b = varint.AppendString(b, kind.String())
	b = binary.AppendUvarint(b, uint64(len(key)))
	for _, k := range key {
		b = varint.AppendString(varint.AppendString(b, k.Name), k.Type)
	}
	return TableID(first64(binary.BigEndian.AppendUint64(b, number)))
}

// NewColumnID returns the id of a column: the first 64 bits of SHA-256 over the table's id,
// the column's name and type, its default as AppendValue encodes it (NULL for none), one byte
// that is 1 if the default is an expression, and number. Of an expression, def is the text.
func NewColumnID(table TableID, name, typ string, def Value, expr bool, number uint64) ColumnID {
	b := binary.BigEndian.AppendUint64(nil, uint64(table))
	b = varint.AppendString(varint.AppendString(b, name), typ)
	b = AppendValue(b, def)
	if expr {
		b = append(b, 1)
	} else {
		b = append(b, 0)
	}
	return ColumnID(first64(binary.BigEndian.AppendUint64(b, number)))
}

func first64(b []byte) uint64 {
	sum := sha256.Sum256(b)
	return binary.BigEndian.Uint64(sum[:8])
}
