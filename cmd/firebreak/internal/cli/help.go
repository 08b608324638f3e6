package cli

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/ops/manual"
)

const rootHelp = `Firebreak tells every host and proxy of a fleet which machines run where, and
keeps the failures of one region inside that region. To try it, start a local
fleet with 'firebreak dev', and run 'firebreak status' in another terminal.`

// exitCodeHelp ends the help of the program.
const exitCodeHelp = `Exit codes:
  0 success; 1 failed; 2 wrong usage or configuration; 3 not found; 4 partial
  answer (some region is missing); 5 no router or node answered; 6 denied`

// commandGroup is a part of a list of top-level commands.
type commandGroup struct {
	title    string
	commands []string
}

// firstWeek has the commands of 'firebreak --help', in the order in which an operator needs them.
var firstWeek = []commandGroup{
	{"Set up", []string{"dev", "init", "token", "join"}},
	{"Look", []string{"status", "ui", "explain", "events", "query"}},
	{"Act", []string{"drain", "undrain", "leave", "revoke", "restore"}},
}

const moreHelp = `Run 'firebreak COMMAND --help' to learn about a command, and
'firebreak help --all' to list all commands.`

// commandGroups sorts all top-level commands by task, in the order of 'firebreak help --all'.
var commandGroups = []commandGroup{
	{"Get started", []string{"dev", "init", "join", "status", "where"}},
	{"Inspect the fleet", []string{"app", "events", "explain", "top", "ui", "watch"}},
	{"Machines and traffic", []string{"canary", "deploy", "drain", "machine", "region", "route", "template", "undrain", "worker"}},
	{"SQL and schema", []string{"exec", "follow", "import", "query", "schema", "sql", "wait"}},
	{"Hosts and certificates", []string{"access", "authority", "config", "host", "leave", "revoke", "run", "tls", "token"}},
	{"Repair and recover", []string{"checkpoint", "debug", "edge", "global", "node", "restore", "router", "withheld"}},
	{"Other", []string{"bench", "completion", "context", "help", "version"}},
}

// groupCommands puts the subcommands of root into their groups.
func groupCommands(root *cobra.Command) {
	for _, g := range commandGroups {
		root.AddGroup(&cobra.Group{ID: g.title, Title: g.title + ":"})
		for _, c := range root.Commands() {
			if slices.Contains(g.commands, c.Name()) {
				c.GroupID = g.title
			}
		}
	}
}

// printFirstWeek prints the usage of the program, with only the commands of firstWeek.
func printFirstWeek(root *cobra.Command) {
	w := root.OutOrStdout()
	fmt.Fprintf(w, "%s\n\nUsage:\n  firebreak COMMAND [flags]\n", root.Long)
	for _, g := range firstWeek {
		fmt.Fprintf(w, "\n%s:\n", g.title)
		for _, name := range g.commands {
			if c, _, err := root.Find([]string{name}); err == nil && c != root {
				fmt.Fprintf(w, "  %-9s%s\n", name, c.Short)
			}
		}
	}
	fmt.Fprintf(w, "\n%s\n", moreHelp)
}

// wantsAll reports whether the command line is 'firebreak help --all'.
func wantsAll(root *cobra.Command) bool {
	help, _, _ := root.Find([]string{"help"}) // root has it
	all, _ := help.Flags().GetBool("all")
	return all
}

// extendHelp appends the manual's location and the JSON keys to the help of each command, and
// the exit codes to that of root. It shortens the help of root to firstWeek.
func extendHelp(root *cobra.Command) {
	standard := root.HelpFunc()
	root.SetHelpFunc(func(c *cobra.Command, args []string) {
		if c == root && !wantsAll(root) {
			printFirstWeek(root)
		} else {
			standard(c, args)
		}
		if namesManual(c) {
			fmt.Fprintf(c.OutOrStdout(), "\n%s\n", manual.Location)
		}
		if text := jsonhelp.Text(c); text != "" {
			fmt.Fprintf(c.OutOrStdout(), "\nJSON output:\n%s", text)
		}
		if c == root {
			fmt.Fprintf(c.OutOrStdout(), "\n%s\n", exitCodeHelp)
		}
	})
}

// namesManual reports whether the help of c must say where the manual is.
func namesManual(c *cobra.Command) bool {
	return !c.HasParent() || manual.IsNamedIn(c.Long, jsonhelp.Text(c))
}

// Parts of the section "JSON output" that commands of several files share.
const (
	coverageJSON = `
coverage | for each region, whether and how it answered: see docs/reference/coverage.md
complete | true if nothing is missing: every region answered or has nothing to add, and the list of regions is current
`
	pointsJSON = `
points | ids of the changesets (replicated transactions) that were written, as node/boot/bits@version; pass them to 'firebreak wait'
standing | for rows that already had these values: ids of the earlier changesets that wrote them
`
	silentJSON = `
silent | the regions that did not answer:
  region |
  age_ms | time since it last answered
`
)
