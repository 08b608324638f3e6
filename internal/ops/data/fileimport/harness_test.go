package fileimport_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/file/csvfile"
	"github.com/firebreak-dev/firebreak/internal/ops/data/fileimport"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
)

// target is a real node that receives imports.
type target struct {
	*fleettest.Database
	t   *testing.T
	cfg fileimport.Importer // DryRun, MaxRefused and Dates
}

func startTarget(t *testing.T) target {
	t.Parallel()
	return target{fleettest.StartDatabase(t), t, fileimport.Importer{MaxRefused: 1000}}
}

func (n target) dryRun() target {
	n.cfg.DryRun = true
	return n
}

func (n target) maxRefused(rows int64) target {
	n.cfg.MaxRefused = rows
	return n
}

func (n target) dates(form fileimport.Dates) target {
	n.cfg.Dates = form
	return n
}

// outcome is the result of an import.
type outcome struct {
	code   int
	err    string // the notes, then the error
	tables map[string]fileimport.Counts
}

func (n target) run(fn func(*fileimport.Importer) error) outcome {
	o, im := outcome{tables: map[string]fileimport.Counts{}}, n.cfg
	im.Client = n.Client
	im.Note = func(format string, args ...any) { o.err += fmt.Sprintf(format+"\n", args...) }
	im.Done = func(r fileimport.Result, _ time.Duration) error {
		o.tables[r.Table] = r.Counts
		return nil
	}
	if err := fn(&im); err != nil {
		o.code, o.err = exit.Code(err), o.err+err.Error()
	}
	return o
}

func (n target) sqlite(path string, only ...string) outcome {
	return n.run(func(im *fileimport.Importer) error { return im.SQLite(n.t.Context(), path, only) })
}

func (n target) corrosion(path string, only ...string) outcome {
	return n.run(func(im *fileimport.Importer) error { return im.Corrosion(n.t.Context(), path, only) })
}

// text imports a text as "csv" or "ndjson".
func (n target) text(kind, table, text string, format fileimport.Format) outcome {
	return n.file(kind, fileimport.File{Path: "-", Stdin: strings.NewReader(text), Table: table}, format)
}

func (n target) file(kind string, f fileimport.File, format fileimport.Format) outcome {
	return n.run(func(im *fileimport.Importer) error {
		if kind == "csv" {
			return im.CSV(n.t.Context(), f, format)
		}
		return im.NDJSON(n.t.Context(), f)
	})
}

// detected is the format in which the importer detects everything.
var detected fileimport.Format

func withColumns(names string) fileimport.Format {
	return fileimport.Format{Options: csvfile.Options{Columns: strings.Split(names, ",")}}
}

func withNull(words ...string) fileimport.Format { return fileimport.Format{Null: words} }
