// Package cli implements the operator's commands. They query routers and nodes
// over gRPC, and print tables, JSON or NDJSON. Scripts rely on the JSON and the exit codes.
// The help of each command documents its keys, and docs/reference/cli.md what all commands share.
//
// A command parses its flags, makes one call, and prints. The call goes to package client if it is
// one request, and to a package below internal/ops otherwise. Each command has a file of its name.
// All commands share these files:
//   - cli, arguments, flags, completion, help: the command line
//   - output, coverage, alarm: what is printed
//
// The examples of commands have no addresses, because a context, a variable or a running
// 'firebreak dev' provides them. Tests parse all examples and run most of them.
//
// To add a command, write NAME.go with help, an example and its JSON keys, as where.go does. Add it
// to commands in cli.go, and its name to commandGroups in help.go.
package cli

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/configcmd"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/tlscmd"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/system/journal"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
)

// env is what all commands of one invocation share.
type env struct {
	printer
	in      io.Reader
	version string
	pause   func(context.Context, time.Duration) error

	// Set by flags.
	target client.Config

	// Set once the arguments are parsed.
	started bool
	client  *client.Client
}

// Config configures Main.
type Config struct {
	Args     []string // without the program's name
	In       io.Reader
	Out, Err io.Writer
	Version  string
	Extra    []*cobra.Command // commands of other packages
	Run      string           // directory with the sockets of this host's nodes; empty means /run/firebreak

	// Pause waits between the checks of a rollout; nil sleeps.
	Pause func(context.Context, time.Duration) error
}

// Main runs one command until it finishes or ctx ends, and returns the exit
// code of the process.
func Main(ctx context.Context, cfg Config) int {
	e := &env{printer: printer{cfg.Out, cfg.Err, formatTable}, in: cfg.In, version: cfg.Version, pause: cfg.Pause}
	if e.pause == nil {
		e.pause = backoff.Wait
	}
	e.target.SocketDir = cfg.Run
	root := e.root(cfg.Extra)
	root.SetArgs(cfg.Args)
	c, err := root.ExecuteContextC(ctx)
	if err == nil {
		return exit.Complete
	}
	if text := strings.TrimSpace(err.Error()); text != "" {
		fmt.Fprintln(journal.At(journal.Error, cfg.Err), "firebreak:", token.Hide(text))
		explainLookup(cfg.Err, token.Hide(text))
		pointToManual(cfg.Err, text)
	}
	if !e.started { // unknown command, flag or argument
		if meant := suggestion(c); meant != "" {
			fmt.Fprintf(cfg.Err, "did you mean '%s'?\n", meant)
		}
		fmt.Fprintf(cfg.Err, "see '%s --help'\n", c.CommandPath())
		return exit.Usage
	}
	return exit.Code(err)
}

// commands returns the commands of this package. Each also needs a place in commandGroups.
func commands(e *env) []*cobra.Command {
	return []*cobra.Command{
		// These read the fleet.
		statusCommand(e), explainCommand(e), eventsCommand(e), topCommand(e), debugCommand(e), uiCommand(e),
		whereCommand(e), appCommand(e), queryCommand(e), watchCommand(e), waitCommand(e), templateCommand(e),
		// These change machines and tables.
		deployCommand(e), machineCommand(e), schemaCommand(e), sqlCommand(e), execCommand(e), importCommand(e), followCommand(e), restoreCommand(e),
		// These change the fleet itself.
		drainCommand(e), undrainCommand(e),
		regionCommand(e), workerCommand(e), nodeCommand(e), withheldCommand(e), canaryCommand(e),
		rosterCommand(e, "edge", "edge-iad-1"), rosterCommand(e, "router", "router-2"),
		globalCommand(e), routeCommand(e),
		// These decide who belongs to the fleet.
		hostCommand(e), tokenCommand(e), revokeCommand(e), leaveCommand(e), authorityCommand(e), accessCommand(e),
		// These set up this host.
		initCommand(e), joinCommand(e), hookCommand(e),
		// These ask no process.
		tlscmd.Command(), configcmd.Command(), contextCommand(e), versionCommand(e), manualCommand(),
	}
}

func (e *env) root(extra []*cobra.Command) *cobra.Command {
	root := &cobra.Command{
		Use:           "firebreak",
		Short:         "Track which machines run where, across regions",
		Long:          rootHelp,
		Version:       e.version,
		SilenceErrors: true,
		SilenceUsage:  true,
		RunE:          func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	root.SetIn(e.in)
	root.SetOut(e.out)
	root.SetErr(e.err)
	root.AddCommand(commands(e)...)
	root.AddCommand(extra...)
	root.SetFlagErrorFunc(explainUnknownFlag)
	root.SetVersionTemplate("{{.Version}}\n")
	root.InitDefaultHelpCmd()
	if help, _, err := root.Find([]string{"help"}); err == nil {
		help.Run, help.RunE = nil, runHelp // cobra's help command would exit with 0 for unknown commands
		help.Flags().Bool("all", false, "list all commands, and not only the everyday ones")
	}
	root.InitDefaultCompletionCmd()
	groupCommands(root)
	extendHelp(root)
	e.prepare(root)
	return root
}

// prepare applies the common settings to c and its subcommands.
func (e *env) prepare(c *cobra.Command) {
	if c.HasSubCommands() && !c.Runnable() {
		makeGroup(c)
	}
	nameArguments(c)
	e.completeNames(c)
	if run := c.RunE; run != nil {
		c.RunE = func(c *cobra.Command, args []string) (err error) {
			if err := checkEmptyFlags(c.Flags()); err != nil {
				return err
			}
			if err := checkUnusedRouter(c); err != nil {
				return err
			}
			e.started = true // the arguments are parsed
			if err := e.findFleet(c); err != nil {
				return err
			}
			if e.client == nil {
				return run(c, args)
			}
			if e.client, err = e.client.ResolveNode(c.Context()); err != nil {
				return err
			}
			return e.withAccess(c.Context(), func() error { return run(c, args) })
		}
	}
	for _, sub := range c.Commands() {
		e.prepare(sub)
	}
}

func versionCommand(e *env) *cobra.Command {
	return e.withOutputFlag(&cobra.Command{
		Use: "version", Short: "Print the version", Args: cobra.NoArgs,
		Annotations: jsonhelp.Section("version | the version of this program"),
		RunE: func(*cobra.Command, []string) error {
			return e.print(struct {
				Version string `json:"version"`
			}{e.version}, e.line("%s", e.version))
		},
	})
}
