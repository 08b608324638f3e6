package mergedfetch

import (
	"errors"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/spool"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite/mergedsql"
)

func TestRowsThatDoNotFitTheRequestAreRefused(t *testing.T) {
	request := &Request{names: []string{"t"}, tables: []string{"t"}, widths: []int{2}}
	for _, row := range [][]record.Value{
		nil, {record.Int(1), {}}, {record.Int(2), {}, {}}, {record.Int(-1), {}, {}}, {record.Of("1"), {}, {}},
		{record.Int(0), record.Of(`{"Name":"json_each","Columns":[["a",""]]}`)},
		{record.Int(0), record.Of(`{"Name":"t","Columns":[["a",""],["A",""]]}`)},
	} {
		if request.NewRows(spool.InMemory()).Add(row) == nil {
			t.Errorf("%v was accepted", row)
		}
	}
}

func TestARegionCannotSendWithoutEnd(t *testing.T) {
	for _, text := range []string{"", strings.Repeat("x", 1<<20)} {
		sp := (&spool.Space{Dir: t.TempDir(), Limit: 2 * maxBytes}).Open()
		rows := (&Request{tables: []string{"t"}, widths: []int{1}}).NewRows(sp)
		row := []record.Value{record.Int(1), record.Of(text)}
		var err error
		for err == nil {
			err = rows.Add(row)
		}
		sp.Close()
		if _, ok := errors.AsType[*mergedsql.LimitError](err); !ok || rows.count > maxRows+1 {
			t.Errorf("after %d rows of %d bytes: %v", rows.count, len(text), err)
		}
	}
}

// A definition that is accepted gives a table that a statement can read.
func FuzzDefinition(f *testing.F) {
	f.Add(`{"Name":"t","SQL":"CREATE TABLE t (a ANY COLLATE nocase, region) STRICT","Columns":[["a","ANY"],["region",""]]}`)
	f.Add(`{"SQL":"CREATE TABLE t (COLLATE, COLLATE rtrim,","Columns":[["\") --","HIDDEN"],[]]}`)
	engine := mergedsql.New(f.TempDir())
	f.Fuzz(func(t *testing.T, text string) {
		_, columns, err := parseDefinition(text)
		if err != nil {
			return
		}
		tables := unite([]*region{{tables: definitions{"t": columns}}})
		result, err := engine.Run(t.Context(), mergedsql.Statement{SQL: "SELECT * FROM t", Tables: tables}, spool.InMemory())
		if err != nil || len(result.Columns) != len(columns) {
			t.Errorf("columns %q for %v: %v", result.Columns, columns, err)
		}
	})
}
