package sqlite

import (
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
)

// keptGeneration is the name under which SetGeneration saves. Strip removes it.
const keptGeneration = "generation"

// Generation returns the generation of the region that this database belongs to, as SetGeneration
// saved it; empty if it never did.
func (db *DB) Generation() (g string, err error) {
	err = db.writer.locked(func() error {
		g, err = generationIn(db.writer.c)
		return err
	})
	if err != nil {
		return "", fmt.Errorf("read the generation of the database: %w", err)
	}
	return g, nil
}

func generationIn(c *dbfile.Conn) (string, error) {
	r, err := c.Row(sqlKept, keptGeneration)
	if err != nil || r == nil {
		return "", err
	}
	return r[0].Data, nil
}

// SetGeneration saves the generation of the region that this database belongs to.
func (db *DB) SetGeneration(g string) error {
	if err := db.writer.write(mode{durable: true}, func(w *work) error { return w.c.Exec(sqlKeep, keptGeneration, []byte(g)) }); err != nil {
		return fmt.Errorf("save the generation of the database: %w", err)
	}
	return nil
}
