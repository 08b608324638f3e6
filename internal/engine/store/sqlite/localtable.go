package sqlite

import (
	"context"
	"fmt"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
)

// localTables knows which tables of the file are this node's alone: those of users
// that have no metadata beside them. It belongs to the holder of the write lock.
type localTables struct {
	db     *DB
	names  map[string]bool // nil to be read again
	schema int64           // the number of SQLite's schema that names is of
}

// read reads the tables again if the schema has changed. Ddl says that the transaction
// may make and drop tables: what it sees is not kept, as it may be undone.
func (l *localTables) read(ddl bool) error {
	v, err := l.db.writer.c.Row("PRAGMA schema_version")
	if err != nil || !ddl && l.names != nil && l.schema == v[0].Int {
		return err
	}
	all, err := dbfile.TableNames(context.Background(), l.db.writer.c)
	if err == nil {
		err = l.db.file.FailRead(checkMetadata(all))
	}
	l.names, l.schema = map[string]bool{}, v[0].Int
	for name := range all {
		l.names[name] = !dbfile.ReservedName(name) && !all[sidePrefix+name]
	}
	if ddl {
		l.schema = -1
	}
	return err
}

// checkMetadata returns ErrDamaged if a table of metadata is there without the table
// that it belongs to. Triggers keep other programs from writing replicated rows; nothing
// keeps them from dropping a table.
func checkMetadata(names map[string]bool) error {
	for name := range names {
		if of, ok := strings.CutPrefix(name, sidePrefix); ok && !names[of] {
			return fmt.Errorf("%w: table %s is missing: another program has dropped it", ErrDamaged, of)
		}
	}
	return nil
}

// has reports whether a table is this node's alone.
func (l *localTables) has(name string) bool { return l.names[name] }

// writable reports whether users' SQL may write a table.
func (l *localTables) writable(name string) bool {
	t := l.db.tables().ByName[name]
	return l.has(name) || t != nil && !t.Former && !dbfile.ReservedName(name)
}
