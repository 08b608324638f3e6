package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/file/textfile"
	"github.com/firebreak-dev/firebreak/internal/ops/data/query"
)

func execCommand(e *env) *cobra.Command {
	var file string
	var local bool
	c := e.withNodeFlags(&cobra.Command{
		Use:   "exec SQL [ARG...]",
		Short: "Run SQL statements that write, as one transaction",
		Long: `Run SQL statements that write, as one transaction: all of them take effect, or
none. Separate them with semicolons. Each statement consumes as many of the
arguments as it has parameters, in order.

An argument is null, a number, {"blob":"hex"}, "quoted text", or plain text. A
number must be in its canonical form: 3.2 is a number, but 3.20 is text. A
numeric column may convert such text to a number. In a calculation, convert the
text yourself with CAST(? AS REAL).

A transaction may write up to 100,000 rows. Other nodes apply it atomically if
it has at most 1,000 rows and 1 MiB. They apply a larger transaction in parts.

The command prints the number of rows that each statement changed, the rows of
RETURNING, and the changesets that were written, which 'firebreak wait' accepts.`,
		Annotations: jsonhelp.Section(execJSON, pointsJSON),
		Example: `  firebreak exec --node iad/iad-1 "UPDATE parts SET stock = stock - 1 WHERE id = ?" a-12
  firebreak exec --node iad/iad-1 --file changes.sql`,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			text, args, err := readScript(e.in, file, args)
			if err != nil {
				return exit.With(exit.Usage, err)
			}
			done, err := query.Exec(c.Context(), e.client, text, args, local)
			if err != nil {
				return err
			}
			return printExecuted(&e.printer, done)
		},
	})
	c.Flags().StringVarP(&file, "file", "f", "", "read the statements from this file; - is standard input")
	c.Flags().BoolVar(&local, "local", false, "allow CREATE and DROP of local tables, which are not replicated")
	return c
}

// readScript returns the SQL text, and the arguments after it.
func readScript(in io.Reader, file string, args []string) (string, []string, error) {
	if file == "" {
		if len(args) == 0 {
			return "", nil, errors.New("no SQL given: pass it as an argument, or with --file")
		}
		return args[0], args[1:], nil
	}
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return "", nil, err
		}
		defer f.Close()
		in = f
	}
	text, err := textfile.ReadAll(in)
	if errors.Is(err, textfile.ErrTooLarge) {
		err = fmt.Errorf("%w: to load many rows, use 'firebreak import', which writes them in several transactions", err)
	}
	if err != nil {
		return "", nil, fmt.Errorf("read %s: %w", file, err)
	}
	return text, args, nil
}

// flagError explains how to pass SQL that begins with a comment, or an argument
// that begins with a minus sign.
func flagError(c *cobra.Command, unknown *pflag.NotExistError) error {
	switch {
	case !strings.Contains(c.Use, "SQL") && !strings.Contains(c.Use, "SELECT"):
	case unknown.GetSpecifiedShortnames() != "" && strings.Contains(c.Use, "ARG"):
		return fmt.Errorf("%w: put -- before arguments that start with -, as in: %s --node NODE SQL -- -5",
			unknown, c.CommandPath())
	case strings.ContainsAny(unknown.GetSpecifiedName(), " \t\n"):
		return fmt.Errorf("put the flags and then -- before SQL that starts with a comment, as in: "+
			"%s --node NODE -- '--comment …' (%w)", c.CommandPath(), unknown)
	}
	return unknown
}

func printExecuted(p *printer, done query.Executed) error {
	return p.printList(done, append(linesOf(done.Results), done.Written), func() error {
		for i, r := range done.Results {
			if len(done.Results) > 1 {
				fmt.Fprintf(p.out, "%d: %d rows affected\n", i+1, r.Affected)
			}
			if len(r.Columns) == 0 {
				continue
			}
			if err := p.table(r.Columns, rowTexts(r.Rows)); err != nil {
				return err
			}
		}
		return p.line("%s", done.Summary())()
	})
}

const execJSON = `
results | one object for each statement:
  rows_affected |
  columns, rows | the result of RETURNING
changed | number of rows that are new or have different values
delayed_ms | how long the node delayed the write to limit its write rate
`
