package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cmdflag"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/screen"
	"github.com/firebreak-dev/firebreak/internal/ops/data/query"
	"github.com/firebreak-dev/firebreak/internal/ops/data/shell"
)

func sqlCommand(e *env) *cobra.Command {
	var local, merged bool
	cfg := shell.Config{Out: e.out, Err: e.err, Mode: shell.Table, Script: true}
	c := e.withRequestFlags(&cobra.Command{
		Use:   "sql [SQL]",
		Short: "Open an SQL shell on one region node, or on all regions",
		Long: `Open an SQL shell on one region node. In a terminal it has line editing, a
history, and completion of tables and dot-commands. Otherwise it runs the SQL
argument, or a script from standard input. A statement ends with a semicolon and
may span lines. Each write is its own transaction; 'firebreak exec' runs several
statements as one. .help lists the dot-commands; -o sets the initial output
mode.

Readline's keys for moving and deleting work. Tab completes, Up recalls lines
that start with what you typed, and Ctrl-R searches them. Ctrl-C cancels the
current statement and the rest of a paste. Ctrl-D ends the shell.

In a terminal, the shell continues after an error. A script stops at its first
error, unless you pass --keep-going. In both cases, a script that had an error
exits with 1.

With --merged, the shell reads all regions like one database, through a router:
see 'firebreak query --help'. A statement fails if a region that it needs does
not answer. A script that had only such errors exits with 4.`,
		Annotations: jsonhelp.Section(sqlJSON, pointsJSON),
		Example: `  firebreak sql --node iad/iad-1 "SELECT * FROM fleet_machines LIMIT 5"
  firebreak sql --merged "SELECT region, count(*) FROM fleet_current GROUP BY 1"`,
		Args: cobra.MaximumNArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		PreRunE: func(c *cobra.Command, _ []string) error {
			f := c.Flags()
			if merged {
				e.target.Router = e.target.Relays
			} else if f.Changed("router") && !f.Changed("node") && !f.Changed("socket") {
				return errors.New("sql queries a node, not a router: use --node instead of --router, or add --merged")
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			if merged {
				if _, err := e.client.Routers(); err != nil {
					return err
				}
				cfg.DB = query.Merged{Client: e.client}
				return e.runShell(c.Context(), cfg, "all regions, read-only", args)
			}
			return e.client.Session(c.Context(), func(ctx context.Context, conn *client.Conn) error {
				cfg.DB = query.Node{Conn: conn, Timeout: e.client.Timeout(), Local: local}
				return e.runShell(ctx, cfg, conn.At.String(), args)
			})
		},
	}, aNode)
	router := c.Flags().Lookup("router")
	router.Hidden = false
	router.Usage = "with --merged: host:port of a router; if several are given, the first that answers is used"
	c.Flags().VarP(&cfg.Mode, "output", "o", "output mode: "+strings.Join(shell.Modes(), ", "))
	cmdflag.Offer(c, "output", shell.Modes()...)
	c.Flags().BoolVar(&cfg.KeepGoing, "keep-going", false, "continue a script after an error")
	c.Flags().BoolVar(&local, "local", false, "allow CREATE and DROP of local tables, which are not replicated")
	c.Flags().BoolVar(&merged, "merged", false, "read the rows of all regions through a router")
	for _, other := range []string{"node", "socket", "local"} {
		c.MarkFlagsMutuallyExclusive("merged", other)
	}
	return c
}

// runShell runs the SQL argument, or else reads standard input. In a terminal, it first prints the title.
func (e *env) runShell(ctx context.Context, cfg shell.Config, title string, args []string) error {
	switch {
	case len(args) > 0:
		cfg.Lines = shell.NewScript(strings.NewReader(args[0]))
	case terminal(e.in):
		greeting := title + ": statements end with a semicolon; .help lists the commands"
		return shellError(shell.RunInTerminal(ctx, cfg, os.Stdin, greeting, historyPath()))
	default:
		cfg.Lines = shell.NewScript(e.in)
	}
	return shellError(shell.Run(ctx, cfg))
}

// shellError converts the result of a shell to an error with an exit code.
func shellError(err error) error {
	var failed *shell.FailedError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &failed) && failed.Partial == failed.Count:
		return exit.With(exit.Partial, nil)
	case errors.As(err, &failed) && failed.Count == 1:
		return exit.With(exit.Failed, nil) // the shell has printed the error
	case errors.Is(err, context.Canceled):
		return exit.With(exit.Failed, errors.New("interrupted"))
	}
	return exit.With(exit.Failed, fmt.Errorf("the shell stopped: %w", err))
}

// terminal reports whether r is the terminal on standard input.
func terminal(r io.Reader) bool {
	f := screen.Terminal(r)
	return f != nil && f.Fd() == os.Stdin.Fd()
}

// historyPath returns the path of the history, or "" if there is no home
// directory.
func historyPath() string {
	dir := os.Getenv("XDG_STATE_HOME")
	if dir == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return ""
		}
		dir = filepath.Join(home, ".local", "state")
	}
	return filepath.Join(dir, "firebreak", "sql_history")
}

const sqlJSON = `
columns, rows | the result of a query
rows_affected | number of rows that a write affected; a write also prints 'points' and 'standing'
`
