package cli

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cmdflag"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/data/fileimport"
)

const importHelp = `
The tables must exist: 'firebreak schema apply' creates them. Rows are written
with INSERT … ON CONFLICT DO UPDATE, in transactions of at most 1,000 rows and 1
MiB, so the import is not atomic. Rows that already have the same values are not
written again, so you can simply repeat an interrupted import.

The file is read twice. The first pass reports every row that the table cannot
accept, with its line, column and reason. If it finds more such rows than
--max-refused, nothing is written. The second pass writes the other rows. The
node may still reject some of these, because of a CHECK or a STRICT table, or
because another worker owns the row. Even with --max-refused 0, an import can
therefore stop partway; the rows that it has already written stay.

Exits with 1 if some rows were rejected, or if the import stopped early.`

const datesHelp = `
DATE and TIMESTAMP columns accept ISO 8601 (2026-01-31, 2026-01-31T14:30:00Z)
and Unix times. Any other value, such as 04/03/2026 or Excel's 46085, rejects
the file before anything is written. With --dates, such values are converted to
ISO 8601, or kept. Years need four digits, and Excel's numbers count from 1900.
`

// addDatesFlag adds the flag that the imports of text have.
func addDatesFlag(c *cobra.Command, im *fileimport.Importer) {
	c.Flags().Var(&im.Dates, "dates", "how to read dates that are not ISO 8601: dmy, mdy, ymd, excel, or keep to store them as they are")
	cmdflag.Offer(c, "dates", fileimport.DateForms()...)
}

func importCommand(e *env) *cobra.Command {
	c := &cobra.Command{Use: "import", Short: "Import rows from a file into tables of a region node"}
	c.AddCommand(importSQLite(e), importCorrosion(e), importCSV(e), importNDJSON(e))
	return c
}

// withImporter adds the flags that all imports have, and completes im before the command runs.
func withImporter(e *env, im *fileimport.Importer, c *cobra.Command) *cobra.Command {
	im.Note = e.note
	im.Done = func(r fileimport.Result, took time.Duration) error { return printImported(&e.printer, r, took) }
	run := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		im.Client = e.client
		return run(c, args)
	}
	e.withNodeFlags(c)
	c.Flags().BoolVar(&im.DryRun, "dry-run", false, "read and check everything, write nothing")
	c.Flags().Int64Var(&im.MaxRefused, "max-refused", 1000, "stop if more than this number of rows are rejected")
	return c
}

func printImported(p *printer, r fileimport.Result, took time.Duration) error {
	what := fmt.Sprintf("%d rows written, %d of them new or different", r.Written, r.Changed)
	if r.DryRun {
		what = "nothing was written"
	}
	if r.Replaced > 0 {
		what += fmt.Sprintf(", %d lines replaced an earlier one with the same key", r.Replaced)
	}
	return p.print(r, p.line("%s: %d rows read, %s, %d refused, in %v",
		r.Table, r.Rows, what, r.Refused, took.Round(time.Millisecond)))
}

func importSQLite(e *env) *cobra.Command {
	var im fileimport.Importer
	var only []string
	c := withImporter(e, &im, &cobra.Command{
		Use: "sqlite FILE", Short: "Import tables of an SQLite database",
		Long: `Import tables of an SQLite database in the order of their keys, with the values
as they are stored. The command reads a consistent snapshot and does not change
the file. The file may be a checkpoint of a node's database: machines are
skipped, because their workers publish them.
` + importHelp,
		Annotations: jsonhelp.Section(importJSON),
		Args:        cobra.ExactArgs(1),
		Example:     `  firebreak import sqlite --node iad/iad-1 --table parts old.db`,
		RunE: func(c *cobra.Command, args []string) error {
			return im.SQLite(c.Context(), args[0], only)
		},
	})
	c.Flags().StringArrayVar(&only, "table", nil, "import only this table (repeatable; default all tables)")
	return c
}

func importCorrosion(e *env) *cobra.Command {
	var im fileimport.Importer
	var only []string
	c := withImporter(e, &im, &cobra.Command{
		Use: "corrosion FILE", Short: "Import the replicated tables of a Corrosion database",
		Long: `Import the replicated tables of a Corrosion database: those with a __crsql_clock
table. Internal tables of Corrosion and cr-sqlite are skipped. Rows that the
agent had not received yet are missing from the file. Tables that were local to
one node are listed, and imported if --table names them.

Stop the agent first. To copy from a running agent, use
'firebreak follow corrosion' (see docs/guides/from-corrosion.md).
` + importHelp,
		Annotations: jsonhelp.Section(importJSON),
		Args:        cobra.ExactArgs(1),
		Example:     `  firebreak import corrosion --node iad/iad-1 --dry-run corrosion.db`,
		RunE: func(c *cobra.Command, args []string) error {
			return im.Corrosion(c.Context(), args[0], only)
		},
	})
	c.Flags().StringArrayVar(&only, "table", nil, "import only this table (repeatable)")
	return c
}

func importCSV(e *env) *cobra.Command {
	var im fileimport.Importer
	var table, separator, decimal string
	var format fileimport.Format
	var literal bool
	c := withImporter(e, &im, &cobra.Command{
		Use: "csv FILE --table TABLE", Short: "Import comma-separated values",
		Long: `Import comma-separated values (RFC 4180) in the order of the file; - is standard
input. The file is in UTF-8, or in UTF-16 with a byte order mark, and may be
compressed with gzip. Its first line names the columns, unless you give
--columns. The separator (comma, tab, semicolon or bar) is detected from the
column names, or from the number of columns.

Each field is read according to the type of its column. In numeric columns, true
and false are 1 and 0, and numbers may have thousands separators. If a column
contains only words for true and false, then t and f are also 1 and 0, as are
Excel's translations, such as WAHR and FALSCH. \N is NULL. An empty field is
also NULL, except in a NOT NULL column, where it is the empty text. "" is always
the empty text. x'00ff' is a blob. 'firebreak sql -o csv' uses the same format.

An ambiguous file (1.200 may mean 1200) is rejected before anything is written.
The error names the flag that resolves it.
` + datesHelp + importHelp,
		Annotations: jsonhelp.Section(importJSON),
		Args:        cobra.ExactArgs(1),
		Example:     `  firebreak import csv --node iad/iad-1 --table parts parts.csv`,
		RunE: func(c *cobra.Command, args []string) error {
			var errs [2]error
			format.Separator, errs[0] = parseCharacter("separator", strings.ReplaceAll(separator, `\t`, "\t"), "")
			format.Decimal, errs[1] = parseCharacter("decimal", decimal, ".,")
			if err := errors.Join(errs[:]...); err != nil {
				return exit.With(exit.Usage, err)
			}
			if c.Flags().Changed("literal-quotes") {
				format.Literal = &literal
			}
			return im.CSV(c.Context(), fileimport.File{Path: args[0], Stdin: e.in, Table: table}, format)
		},
	})
	c.Flags().StringVar(&table, "table", "", "table that receives the rows; required")
	c.Flags().StringArrayVar(&format.Null, "null", nil,
		"text that means NULL, unless it is quoted (repeatable; default: an empty field)")
	c.Flags().StringSliceVar(&format.Columns, "columns", nil, "column names, if the first line does not have them")
	c.Flags().StringVar(&separator, "separator", "", "character between the fields (default: detected)")
	c.Flags().StringVar(&decimal, "decimal", "", "decimal mark of numbers, . or , (default: detected)")
	c.Flags().BoolVar(&literal, "literal-quotes", false,
		"treat quotes as ordinary characters, as 'sqlite3 -tabs' writes them")
	addDatesFlag(c, &im)
	return c
}

// parseCharacter parses the value of a flag that takes one character.
func parseCharacter(flag, value, of string) (byte, error) {
	switch {
	case value == "":
		return 0, nil
	case len(value) > 1:
		return 0, fmt.Errorf("--%s %q: want one character", flag, value)
	case of != "" && !strings.Contains(of, value):
		return 0, fmt.Errorf("--%s %q: want one of %s", flag, value, strings.Join(strings.Split(of, ""), " "))
	}
	return value[0], nil
}

func importNDJSON(e *env) *cobra.Command {
	var im fileimport.Importer
	var table string
	c := withImporter(e, &im, &cobra.Command{
		Use: "ndjson FILE --table TABLE", Short: "Import JSON objects, one per line",
		Long: `Import one JSON object per line, in the order of the file; - is standard input.
The file is in UTF-8, or in UTF-16 with a byte order mark, and may be compressed
with gzip. The output of 'firebreak sql -o ndjson' and
'firebreak query -o ndjson' for a SELECT is accepted too.

Keys are column names. A missing column keeps its value, or gets its default.
Values are encoded as in docs/reference/cli.md, such as {"blob":"hex"}. Other
objects and lists are stored as their JSON text; true and false are 1 and 0.
Text in a numeric column must be a number without a comma.
` + datesHelp + importHelp,
		Annotations: jsonhelp.Section(importJSON),
		Args:        cobra.ExactArgs(1),
		Example:     `  firebreak import ndjson --node iad/iad-1 --table parts parts.ndjson`,
		RunE: func(c *cobra.Command, args []string) error {
			return im.NDJSON(c.Context(), fileimport.File{Path: args[0], Stdin: e.in, Table: table})
		},
	})
	c.Flags().StringVar(&table, "table", "", "table that receives the rows; required")
	addDatesFlag(c, &im)
	return c
}

const importJSON = `
One line for each table:
table, dry_run |
rows | number of rows that were read
written | number of rows that are now in the table
changed | number of written rows that are new or different
refused | number of rejected rows
replaced | number of rows that a later row in the file replaced, because it has the same primary key
`
