package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/internal/ops/load"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/textfile"
)

const importHelp = `
The tables must be there: 'firebreak schema apply' makes them. Rows are written
as INSERT … ON CONFLICT DO UPDATE, in transactions of at most 1,000 rows and
1 MiB, which is what one changeset holds: the import is not one transaction. A
row that is there as it is is no write, so an import that was interrupted is
started again.

The file is read twice. First every row that the table cannot take is told, with
its line, the column and the reason; if there are more than --max-refused, nothing
is written. Then the others are written, and the node may refuse more of them: for a
CHECK, a STRICT table, or because another worker owns the row. So --max-refused 0
ends at the first row that is refused, and what was written before it stays. Exit
code 1: some were refused, or it ended before all was read.
`

func (e *env) importCommand() *cobra.Command {
	c := &cobra.Command{Use: "import", Short: "Write rows of a file into tables of a region node", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() }}
	c.AddCommand(e.importSQLite(), e.importCorrosion(), e.importCSV(), e.importNDJSON())
	return c
}

func (e *env) withImportFlags(im *importer, c *cobra.Command) *cobra.Command {
	im.env = e
	e.withNodeFlags(c)
	c.Flags().BoolVar(&im.dryRun, "dry-run", false, "read and check everything, write nothing")
	c.Flags().Int64Var(&im.maxRefused, "max-refused", 1000, "stop after more refused rows than this")
	return c
}

func (e *env) importSQLite() *cobra.Command {
	var im importer
	var only []string
	c := e.withImportFlags(&im, &cobra.Command{
		Use: "sqlite FILE", Short: "Import tables of an SQLite database",
		Long: "Import tables of an SQLite database, in the order of their keys, values as they\nare stored. The file is read as of one moment and not changed. It may be a copy of a\nnode's database: machines are left out, as their workers publish them.\n" + importHelp,
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			return im.database(c.Context(), args[0], only, func(all []sqlite.ForeignTable) []sqlite.ForeignTable {
				var out []sqlite.ForeignTable
				for _, t := range all {
					if !load.IsInternal(t.Name) {
						out = append(out, t)
					}
				}
				return out
			})
		},
	})
	c.Flags().StringArrayVar(&only, "table", nil, "import only this table (repeatable; default all tables)")
	return c
}

func (e *env) importCorrosion() *cobra.Command {
	var im importer
	var only []string
	c := e.withImportFlags(&im, &cobra.Command{
		Use: "corrosion FILE", Short: "Import the replicated tables of a Corrosion database",
		Long: `Import the replicated tables of a Corrosion database, which have a __crsql_clock
table. Internal tables of Corrosion and cr-sqlite are omitted. The file lacks rows
that its nodes were still exchanging. Tables that were local to one node are listed,
and imported if --table names them. Stop the agent first; 'firebreak follow corrosion'
copies from one that runs (see docs/guides/from-corrosion.md).

This was tried on a file that the real agent wrote, and took all its rows.
` + importHelp,
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			return im.database(c.Context(), args[0], only, func(all []sqlite.ForeignTable) []sqlite.ForeignTable {
				replicated, local := load.OfCorrosion(all)
				for _, t := range local {
					if len(only) == 0 {
						e.note("table %s is not replicated and is left out: --table %s imports it", t.Name, t.Name)
					}
				}
				if len(only) > 0 {
					return append(replicated, local...)
				}
				if len(replicated) == 0 {
					e.note("no table has a clock beside it: of a backup without cr-sqlite's tables 'firebreak import sqlite' takes them all")
				}
				return replicated
			})
		},
	})
	c.Flags().StringArrayVar(&only, "table", nil, "import only this table (repeatable)")
	return c
}

func (e *env) importCSV() *cobra.Command {
	var im importer
	var table, separator, decimal string
	var null, columns []string
	var literal bool
	c := e.withImportFlags(&im, &cobra.Command{
		Use: "csv FILE --table TABLE", Short: "Import comma-separated values",
		Long: `Import comma-separated values (RFC 4180) in the order of the file; - is standard
input. The file may be compressed with gzip, and may be in UTF-16. Its first line
names the columns, unless --columns does. Commas, tabs, semicolons or bars may
separate the fields; the names or the number of columns show which.

The type of its column decides how each field is read. In numeric columns, true and
false are 1 and 0, and thousands may be grouped. t and f, and Excel's words in other
languages, are 1 and 0 if the column has only such words. \N is NULL. So is an empty
field, except in a NOT NULL column, where it is the empty text. "" is always the
empty text. x'00ff' is a blob. 'firebreak sql -o csv' uses the same format.

If a file can be read in two ways (1.200 may be 1200), it is refused before anything
is written. The error names the option that decides.
` + importHelp,
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			format := load.Format{Null: null}
			format.Columns = columns
			var err, err2 error
			format.Separator, err = parseCharacter("separator", strings.ReplaceAll(separator, `\t`, "\t"), "")
			format.Decimal, err2 = parseCharacter("decimal", decimal, ".,")
			if err := errors.Join(err, err2); err != nil {
				return exit.With(exit.Usage, err)
			}
			if c.Flags().Changed("literal-quotes") {
				format.Literal = &literal
			}
			return im.file(c.Context(), args[0], table, func(text *io.SectionReader, t load.Table) (load.Source, error) {
				src, err := load.NewCSV(text, t, format)
				if err != nil {
					return nil, err
				}
				for _, note := range src.Notes {
					e.note("%s: %s", args[0], note)
				}
				return src, nil
			})
		},
	})
	c.Flags().StringVar(&table, "table", "", "table that receives the rows; required")
	c.Flags().StringArrayVar(&null, "null", nil, "text that means NULL, unless it is quoted (repeatable; default a field without text)")
	c.Flags().StringSliceVar(&columns, "columns", nil, "the columns, if the first line does not name them")
	c.Flags().StringVar(&separator, "separator", "", "character between the fields (default: detected)")
	c.Flags().StringVar(&decimal, "decimal", "", "decimal mark of numbers, . or , (default: detected)")
	c.Flags().BoolVar(&literal, "literal-quotes", false, "treat quotes as ordinary characters, as 'sqlite3 -tabs' writes them (default: detected)")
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

func (e *env) importNDJSON() *cobra.Command {
	var im importer
	var table string
	c := e.withImportFlags(&im, &cobra.Command{
		Use: "ndjson FILE --table TABLE", Short: "Import JSON objects, one a line",
		Long: `Import one JSON object per line, in the order of the file; - is standard input. The
file may be compressed with gzip, and may be in UTF-16. The output of 'firebreak sql
-o ndjson' and 'firebreak query -o ndjson' for a SELECT is accepted too. Keys are
column names. A missing column keeps its value, or gets its default. Values are as
in docs/reference/cli.md ({"blob":"hex"}). Other objects and lists are stored as
their JSON text; true and false are 1 and 0. Text in a numeric column must be a
number without a comma.
` + importHelp,
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			return im.file(c.Context(), args[0], table, func(text *io.SectionReader, t load.Table) (load.Source, error) {
				return load.NewNDJSON(text, t), nil
			})
		},
	})
	c.Flags().StringVar(&table, "table", "", "table that receives the rows; required")
	return c
}

// file imports a text file into one table.
func (im *importer) file(ctx context.Context, path, table string, open func(*io.SectionReader, load.Table) (load.Source, error)) error {
	if table == "" {
		return exit.With(exit.Usage, errors.New("say which table: --table"))
	}
	in := im.env.in
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return exit.With(exit.Usage, err)
		}
		defer f.Close()
		in = f
	}
	text, done, err := textfile.Seekable(in)
	if err != nil {
		return exit.With(exit.Usage, fmt.Errorf("%s: %w", path, err))
	}
	defer func() { _ = done() }()
	if _, err := textfile.Reader(text).Read(make([]byte, 1)); err != nil && !errors.Is(err, io.EOF) {
		return exit.With(exit.Usage, fmt.Errorf("nothing was written: %s: %w", path, err))
	}
	return im.run(ctx, func(ctx context.Context) error {
		t, err := im.target(ctx, table)
		if err != nil {
			return err
		}
		src, err := open(text, t)
		if err != nil {
			return exit.With(exit.Usage, fmt.Errorf("nothing was written: %s: %w", path, err))
		}
		return im.load(ctx, t, src)
	})
}
