package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/textfile"
	"github.com/firebreak-dev/firebreak/internal/ops/cell"
	"github.com/firebreak-dev/firebreak/internal/ops/shell"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func (e *env) execCommand() *cobra.Command {
	var file string
	var local bool
	c := e.withNodeFlags(&cobra.Command{
		Use:   "exec SQL [ARG...]",
		Short: "Run statements that write, as one transaction",
		Long: `Run statements that write, as one transaction: all of them take effect, or none.
Separate them with semicolons. Each statement gets as many of the arguments as it
has parameters, in order. An argument is null, {"blob":"hex"}, "quoted text", or
plain text. It is a number only if it would be printed the same way: 3.20 is text,
which the type of a column may convert to a number. In a calculation such as price *
2 > ?, convert it: CAST(? AS REAL).

The command prints the number of rows that each statement has changed, the rows of
RETURNING, and the changesets that were written. 'firebreak wait' accepts these.`,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			text, args, err := e.script(file, args)
			if err != nil {
				return exit.With(exit.Usage, err)
			}
			values, err := queryArgs(args)
			if err != nil {
				return exit.With(exit.Usage, err)
			}
			return e.exec(c.Context(), text, values, local)
		},
	})
	c.Flags().StringVarP(&file, "file", "f", "", "read the statements from this file; - is standard input")
	c.Flags().BoolVar(&local, "local", false, "allow CREATE and DROP of local tables, which are not replicated")
	return c
}

// script returns the SQL text, and the arguments after it.
func (e *env) script(file string, args []string) (string, []string, error) {
	if file == "" {
		if len(args) == 0 {
			return "", nil, errors.New("give the SQL, or --file")
		}
		return args[0], args[1:], nil
	}
	in := e.in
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
		err = fmt.Errorf("%w: one transaction is not a dump; 'firebreak import' writes the rows of a file in parts", err)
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
		return fmt.Errorf("%w: an argument that begins with - stands behind --: %s --node NODE SQL -- -5", unknown, c.CommandPath())
	case strings.ContainsAny(unknown.GetSpecifiedName(), " \t\n"):
		return fmt.Errorf("SQL that begins with a comment stands behind --, after the flags: %s --node NODE -- '--comment …' (%w)", c.CommandPath(), unknown)
	}
	return unknown
}

func (e *env) exec(ctx context.Context, text string, args []*clusterpb.Value, local bool) error {
	if !utf8.ValidString(text) {
		return exit.With(exit.Usage, errors.New("the SQL is not UTF-8: set the terminal to UTF-8, or give a file with --file"))
	}
	stmts, rest := shell.Split(text + "\n;")
	if strings.TrimSpace(rest) != "" {
		return exit.With(exit.Usage, errors.New("the SQL ends within a text, a name or a comment"))
	}
	if len(stmts) == 0 {
		return exit.With(exit.Usage, errors.New("there is no statement"))
	}
	if shell.BeginsDump(stmts[0]) {
		return exit.With(exit.Usage, shell.ErrDump)
	}
	bound, err := bindAll(stmts, args)
	if err != nil {
		return exit.With(exit.Usage, err)
	}
	return e.session(ctx, func(ctx context.Context, n regionpb.RegionServiceClient, _ client.Endpoint) error {
		a, err := (&nodeDB{node: n, timeout: e.client.Timeout(), local: local}).write(ctx, bound)
		if err != nil {
			return err
		}
		return e.printExecuted(a)
	})
}

func (e *env) printExecuted(a executed) error {
	switch e.format {
	case formatJSON:
		return e.json(a)
	case formatNDJSON:
		for _, r := range a.Results {
			if err := e.json(r); err != nil {
				return err
			}
		}
		return e.json(struct {
			Changed   uint64   `json:"changed"`
			Points    []string `json:"points"`
			Standing  []string `json:"standing,omitempty"`
			DelayedMs int64    `json:"delayed_ms,omitempty"`
		}{a.Changed, a.Points, a.Standing, a.DelayedMs})
	}
	total := int64(0)
	for i, r := range a.Results {
		total += r.Affected
		if len(a.Results) > 1 {
			fmt.Fprintf(e.out, "%d: %d rows affected\n", i+1, r.Affected)
		}
		if len(r.Columns) == 0 {
			continue
		}
		if err := e.table(r.Columns, texts(r.Rows)); err != nil {
			return err
		}
	}
	_, err := fmt.Fprintln(e.out, shell.WriteSummary(total, a.Points, a.Standing))
	return err
}

func texts(rows [][]cell.Value) [][]string {
	out := make([][]string, len(rows))
	for i, row := range rows {
		for _, v := range row {
			out[i] = append(out[i], v.Text())
		}
	}
	return out
}
