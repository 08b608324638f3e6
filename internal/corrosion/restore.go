package corrosion

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/file/textfile"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
)

// maxRestore limits the input of Restore, in bytes. An undo file exceeds its limit by one batch.
const maxRestore = 4 * undoBytes

// Restore writes lines of an undo file back to the target, and skips those of the other side.
// It saves the rows that it changes, and writes nothing if a line is damaged. Of several lines for a
// row, the last one of a follower counts, so a repeated restore does not undo the first.
func Restore(ctx context.Context, cfg Config, lines io.Reader) error {
	cfg = cfg.withDefaults()
	var target database = cfg.Node
	if cfg.Back {
		target = cfg.Agent
	}
	definitions, err := readDefinitions(ctx, target)
	if err != nil {
		return err
	}
	tables, err := parseSaved(lines, target, definitions)
	if err != nil {
		return exit.Usagef("--restore: %w", err)
	}
	refused := 0
	for _, name := range slices.Sorted(maps.Keys(tables)) {
		writes, t, undo := tables[name], keyTable(target, definitions[name]), cfg.undo().by(byRestore)
		undo.restoring = writes
		s := sender{pair: pair{name: Name{name, name}, to: t}, report: cfg.Report, refused: map[key]bool{}}
		for keys := range keyBatches(slices.Sorted(maps.Keys(writes))) {
			var batch []write
			for _, k := range keys {
				batch = append(batch, write{k, []statement{writes[k].upsert}})
			}
			if err := undo.save(ctx, t, keys); err != nil {
				return err
			}
			if _, err := s.send(ctx, t, batch); err != nil {
				return err
			}
		}
		s.reportf("note", "restored %d rows in %v", len(writes)-len(s.refused), target)
		refused += len(s.refused)
	}
	if refused > 0 {
		return fmt.Errorf("%v refused %d rows", target, refused)
	}
	return nil
}

// keyTable returns a table with only the columns of its key.
func keyTable(db database, d *definition) *table {
	return &table{db: db, definition: d, columns: slices.Clone(d.key), keys: len(d.key)}
}

// restoredRow is a parsed line of the undo file.
type restoredRow struct {
	values     map[string]record.Value // by the column's name in lower case
	upsert     statement
	ofFollower bool
}

// changes reports whether the restore changes a value of the current row.
func (r restoredRow) changes(columns []string, current []record.Value) bool {
	for i, name := range columns {
		if v, ok := r.values[schema.Lower(name)]; ok && !v.Equal(current[i]) {
			return true
		}
	}
	return false
}

// parseSaved returns the saved rows of a side, by table and key.
func parseSaved(lines io.Reader, db database, definitions map[string]*definition) (map[string]map[key]restoredRow, error) {
	text, err := io.ReadAll(io.LimitReader(textfile.Reader(lines), maxRestore+1))
	if err != nil {
		return nil, err
	} else if len(text) > maxRestore {
		return nil, fmt.Errorf("the input is over %d MiB: restore one file at a time", maxRestore>>20)
	}
	out, number := map[string]map[key]restoredRow{}, 0
	for line := range bytes.Lines(text) {
		number++
		if len(bytes.TrimSpace(line)) == 0 {
			continue
		}
		var saved savedRow
		if err := json.Unmarshal(line, &saved); err != nil || saved.Side == "" {
			return nil, fmt.Errorf("line %d of the undo file is incomplete or invalid: remove it, for example with sed %[1]dd", number)
		} else if saved.Side != sideName(db) {
			continue
		}
		name := schema.Lower(saved.Table)
		k, row, err := saved.parse(db, definitions[name])
		if err != nil {
			return nil, fmt.Errorf("line %d: table %s in %v: %w: correct the line, or leave it out", number, saved.Table, db, err)
		}
		if out[name] == nil {
			out[name] = map[key]restoredRow{}
		}
		if row.ofFollower || !out[name][k].ofFollower {
			out[name][k] = row
		}
	}
	if len(out) == 0 {
		return nil, fmt.Errorf("the undo file has no rows for %v: --from restores rows in Firebreak, and --to rows in Corrosion", db)
	}
	return out, nil
}

func (s savedRow) parse(db database, d *definition) (key, restoredRow, error) {
	if d == nil || len(d.key) == 0 {
		return "", restoredRow{}, errors.New("there is no such table")
	}
	values := map[string]record.Value{}
	t := keyTable(db, d)
	for _, name := range slices.Sorted(maps.Keys(s.Row)) {
		v, err := sqlvalue.ParseJSON(s.Row[name])
		if err != nil {
			return "", restoredRow{}, fmt.Errorf("column %s: %w", name, err)
		}
		if values[schema.Lower(name)] = v; !d.inKey(name) {
			t.columns = append(t.columns, name)
		}
	}
	row := make([]record.Value, len(t.columns))
	for i, name := range t.columns {
		if row[i] = values[schema.Lower(name)]; i < t.keys && row[i].Type == record.Null {
			return "", restoredRow{}, fmt.Errorf("the key column %s is missing", name)
		}
	}
	return keyOf(row[:t.keys]), restoredRow{values, t.upsert(row), s.By != byRestore}, nil
}
