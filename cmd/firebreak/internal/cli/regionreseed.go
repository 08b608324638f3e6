package cli

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cmdflag"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/internal/ops/data/reseed"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// reseedFlags holds the flags of region reseed.
type reseedFlags struct {
	from, of, at string
	next         string // generation to start
	undo         string // generation to return to, or lastGeneration; empty to use a checkpoint
	join         string // host:port of a node that missed the last reseed
	budget       uint64
}

// lastGeneration is the value of --undo without an argument: the generation
// before the last reseed.
const lastGeneration = "last"

func regionReseedCommand(e *env) *cobra.Command {
	var flags reseedFlags
	c := e.withTargetFlags(&cobra.Command{
		Use:   "reseed REGION --from ADDRESS --of NODE",
		Short: "Return a region to an earlier moment, from a checkpoint",
		Long: `Return a region to a checkpoint of one of its nodes. This is the last resort: it
restarts all nodes, and also undoes drains and machines published by hand. To
repair your own tables, use 'firebreak restore'.

Set --from to the value of checkpoint.dir in the configuration of the region's
nodes.

Without --generation, this is a dry run: one node restores the checkpoint next
to its database. The output shows what would be lost, and the command that
performs the reseed.

With --generation, every node restores the checkpoint, a few at a time. Then all
nodes restart in that new generation of the region. If the checkpoints are in a
directory on each host, nodes without this checkpoint start empty and fetch the
data from the others. Workers publish their machines again. Until they have,
other regions keep what they know about the region. If a node missed the reseed,
it is rejected and reports this. Pass its address to --join: the node then
starts empty and fetches the data from its peers.

--undo returns to the data from before the last reseed, and --undo=GENERATION to
the data of that generation. Nodes that do not have it start empty and fetch it
from their peers. This also unites a region that runs in two generations.

Exits with 4 if some nodes were not reached.`,
		Annotations: jsonhelp.Section(reseedJSON),
		Example:     `  firebreak region reseed fra --from s3://checkpoints/fra --of fra-1 --at 2026-11-25T13:00:00Z`,
		Args:        cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			cfg, next, err := flags.parse(args[0])
			if err != nil {
				return exit.With(exit.Usage, err)
			}
			cfg.Note = e.note
			switch {
			case flags.join != "":
				result, err := reseed.Join(c.Context(), e.client, cfg.Region, flags.join)
				if err != nil {
					return err
				}
				return e.print(result, e.line("region %s: the node at %s is restarting, with the generation id %s",
					result.Region, flags.join, result.Generation))
			case flags.next == "":
				plan, err := reseed.Preview(c.Context(), e.client, cfg)
				if err != nil {
					return err
				}
				return e.print(plan, func() error { return printReseedPlan(&e.printer, cfg, plan) })
			}
			result, err := reseed.Run(c.Context(), e.client, cfg, next)
			if err != nil {
				return err
			}
			return cmp.Or(e.print(result, e.line("region %s: %d nodes restart now, in generation %s",
				result.Region, len(result.Begun), result.Generation)), result.Err())
		},
	}, aRouter|aNode)
	f := c.Flags()
	f.StringVar(&flags.from, "from", "", "location of the checkpoints: a directory, or s3://BUCKET/PREFIX")
	f.StringVar(&flags.of, "of", "", "node whose checkpoint is restored")
	cmdflag.At(c, &flags.at)
	f.StringVar(&flags.next, "generation", "", "perform the restore; pass the generation id that the dry run (without this flag) printed")
	f.StringVar(&flags.undo, "undo", "",
		"return to the region's data from before the last restore (reseed), or to the data with the given generation id")
	f.Lookup("undo").NoOptDefVal = lastGeneration
	f.StringVar(&flags.join, "join", "",
		"wipe the node at this address, and let it copy the data from its peers; use it for a node that missed the reseed")
	f.Uint64Var(&flags.budget, "budget", 10_000,
		"limit on the total size of the restores that run at the same time, in megabytes; at least one restore always runs")
	return c
}

// parse checks the flags. It returns what to restore, and the generation to start.
func (f reseedFlags) parse(region string) (cfg reseed.Config, next appreport.Generation, err error) {
	cfg = reseed.Config{Region: region, From: f.from, Of: f.of, Undo: f.undo != "", BudgetMB: f.budget}
	if err := cmp.Or(fleet.Region(region).Check(), f.checkCombination()); err != nil {
		return cfg, next, err
	}
	if cfg.Undo && f.undo != lastGeneration {
		if cfg.Back, err = config.ParseGeneration(f.undo); err != nil {
			return cfg, next, fmt.Errorf("--undo: %w", err)
		}
	}
	if cfg.At, err = cmdflag.ParseAt(f.at); err != nil {
		return cfg, next, err
	}
	if f.next != "" {
		if next, err = config.ParseGeneration(f.next); err != nil {
			return cfg, next, fmt.Errorf("--generation: %w", err)
		}
	}
	return cfg, next, nil
}

// checkCombination refuses flags that exclude each other, or that need another.
func (f reseedFlags) checkCombination() error {
	undo := f.undo != ""
	switch {
	case f.join != "" && f.from+f.of+f.at+f.undo+f.next != "":
		return errors.New("--join cannot be combined with --from, --of, --at, --undo or --generation")
	case f.join != "":
		return nil
	case undo != (f.from == "" && f.of == "") || undo && f.at != "":
		return errors.New("give either --from and --of (with an optional --at), or --undo")
	case !undo && (f.from == "" || f.of == ""):
		return errors.New("give both --from and --of")
	}
	return nil
}

// printReseedPlan prints what a reseed would do, and the command that does it.
func printReseedPlan(p *printer, cfg reseed.Config, plan reseed.Plan) error {
	flags := fmt.Sprintf("--from '%s' --of %s --at %s", cfg.From, cfg.Of, plan.Moment)
	data := fmt.Sprintf("the checkpoint of %s as of %s (nodes that cannot read it fetch the data from the others): %d rows, %d MB each",
		cfg.Of, plan.Moment, plan.Rows, plan.Bytes>>20)
	if cfg.Undo {
		flags = fmt.Sprintf("--undo=%v", plan.Back)
		data = fmt.Sprintf("their data of generation %v; rows that were written since then are set aside", plan.Back)
	}
	fmt.Fprintf(p.out, "region %s: %d nodes would continue from %s.\n", plan.Region, len(plan.Nodes), data)
	fmt.Fprint(p.out, "Daemons publish their machines again.")
	if !cfg.Undo && len(plan.Changes) == 0 {
		fmt.Fprint(p.out, " User tables stay unchanged.")
	}
	fmt.Fprintln(p.out)
	var rows [][]string
	for _, c := range plan.Changes {
		rows = append(rows, []string{c.Table, fmt.Sprint(c.Lost), fmt.Sprint(c.Back), strings.Join(c.Keys, "; ")})
	}
	if len(rows) > 0 {
		if err := p.table([]string{"TABLE", "ROWS LOST", "ROWS RESTORED", "KEYS OF SOME LOST ROWS"}, rows); err != nil {
			return err
		}
	}
	printUndone(p, plan.Undone)
	if len(plan.Changes) > 0 {
		fmt.Fprintln(p.out, "To repair only tables, without a restart, see 'firebreak restore --help'.")
	}
	if len(plan.Away) > 0 {
		fmt.Fprintf(p.out, "Nodes that do not answer, and would need an empty disk to rejoin the region: %s\n",
			strings.Join(plan.Away, ", "))
	}
	fmt.Fprintf(p.out, "Nothing has changed. To perform the restore:\n  firebreak region reseed %s %s --generation %s\n",
		plan.Region, flags, plan.Generation)
	return nil
}

// printUndone prints what an operator must do again after a reseed.
func printUndone(p *printer, u *reseed.Undone) {
	fmt.Fprintln(p.out, "Machines published by hand would reach no new proxy until you run 'firebreak machine confirm' on their workers.")
	if u == nil {
		fmt.Fprintln(p.out, "Drains and machines published by hand return to their earlier state too.")
		return
	}
	for _, group := range []struct {
		heading string
		names   []string
	}{
		{"These drains would end, so traffic would return", u.Drains},
		{"These would be drained again", u.Undrains},
		{"These machines were published by hand, and would be lost or get their earlier settings", u.Published},
		{"These machines were withdrawn by hand, and would be listed again, so withdraw them first", u.Withdrawn},
	} {
		if len(group.names) > 0 {
			fmt.Fprintf(p.out, "%s:\n", group.heading)
		}
		for _, name := range group.names {
			fmt.Fprintf(p.out, "  %s\n", printable.Line(name))
		}
	}
	if u.Omitted > 0 {
		fmt.Fprintf(p.out, "These lists omit %d more.\n", u.Omitted)
	}
}

const reseedJSON = `
region, generation |

Without --generation:
nodes | the nodes that would restore the checkpoint
away | the nodes that do not answer
moment, rows, bytes | the checkpoint's time, number of rows and size
changes | one object for each table that would change:
  table |
  lost, back | how many rows would be lost, and how many would be restored
  keys | primary keys of some of the rows that would be lost
undone | what the reseed would undo besides tables; absent with --undo:
  drains, undrains | the machines and workers that were drained, or undrained, after the checkpoint
  published, withdrawn | the machines that were published, or withdrawn, by hand after it
  omitted | number of entries beyond the first 1,000 of each list

With --generation:
begun | the nodes that restart in the new generation
missed | the nodes that were not reached
`
