package enginebench

import (
	"database/sql/driver"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	"github.com/firebreak-dev/firebreak/internal/lab/plainsqlite"
)

// plainDB has the same rows in a table of plain SQLite.
type plainDB struct {
	db             *plainsqlite.DB
	make           *rowMaker
	insert, update string
	batches        [][][]driver.Value // arguments of one statement each; a batch is one transaction
	sql            string             // of all statements of the batches
}

// openPlain opens a new database in dir. It is closed after the bench.
func openPlain(r *bench.Run, dir string, fsync bool) (*plainDB, error) {
	db, err := plainsqlite.Open(filepath.Join(dir, "plain.db"), plainsqlite.Config{Fsync: fsync})
	if err != nil {
		return nil, err
	}
	r.Cleanup(db.Close)
	t := machinesTable()
	columns := t.Names()
	for i, c := range columns {
		columns[i] = schema.Quote(c)
	}
	key, rest := columns[:len(t.Key)], columns[len(t.Key):]
	return &plainDB{
		db: db, make: newRowMaker(r.Seed),
		insert: fmt.Sprintf("INSERT INTO %s VALUES (?%s)", schema.Quote(t.Name), strings.Repeat(", ?", len(columns)-1)),
		update: fmt.Sprintf("UPDATE %s SET %s = ? WHERE %s = ?",
			schema.Quote(t.Name), strings.Join(rest, " = ?, "), strings.Join(key, " = ? AND ")),
	}, db.Script(t.SQL())
}

// prepare makes one batch of statements with new values.
func (p *plainDB) prepare(sql string, keys []rowKey) {
	var batch [][]driver.Value
	for _, k := range keys {
		var args []driver.Value
		for _, v := range p.make.row(k) {
			args = append(args, v.Any())
		}
		if sql == p.update { // the key comes last
			n := len(machinesTable().Key)
			args = append(args[n:], args[:n]...)
		}
		batch = append(batch, args)
	}
	p.sql, p.batches = sql, append(p.batches, batch)
}

// run runs the prepared batches. Each statement has to change a row.
func (p *plainDB) run() error {
	for _, batch := range p.batches {
		err := p.db.Transaction(func() error {
			for _, args := range batch {
				n, err := p.db.Exec(p.sql, args...)
				if err != nil {
					return err
				}
				if n != 1 {
					return fmt.Errorf("%d rows changed by %s", n, p.sql)
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// fill inserts the rows of all workers.
func (p *plainDB) fill() error {
	p.batches = nil
	for w := range workers {
		p.prepare(p.insert, rowsOf(w+1, 0, rowsEach))
	}
	return p.run()
}
