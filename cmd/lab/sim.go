package main

import (
	"flag"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/lab/sim"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/contain"
)

// runSim runs the fleet under the simulator for many seeds. It fails if a property broke, if a
// second run of a seed took another course, or if -must-hit finds a state that no run reached.
// With -contain it plays events in one region instead, and fails if one leaves a trace outside.
func runSim(flags *flag.FlagSet, args []string, stdout io.Writer) error {
	var p sim.Plan
	flags.Uint64Var(&p.Seed, "seed", 1, "the first seed")
	flags.IntVar(&p.Seeds, "seeds", 1, "how many seeds")
	flags.IntVar(&p.Regions, "regions", 0, "regions; 0 means the default")
	flags.IntVar(&p.Nodes, "nodes", 0, "nodes of a region; 0 means the default")
	flags.IntVar(&p.Globals, "globals", 0, "global nodes; 0 means the default, negative none")
	flags.IntVar(&p.Machines, "machines", 0, "machines that a region hands over; 0 means the default, negative none")
	flags.IntVar(&p.Reseeds, "reseeds", 0, "reseeds from a checkpoint; 0 means the default, negative never")
	flags.IntVar(&p.Actions, "actions", 0, "actions of a script; 0 means the default")
	flags.DurationVar(&p.Spread, "spread", 0, "virtual time over which the actions are spread; 0 means the default")
	flags.BoolVar(&p.Once, "once", false, "run each seed once, not twice")
	flags.BoolVar(&p.SQLite, "sqlite", false, "use real SQLite databases in a temporary directory")
	flags.StringVar((*string)(&p.Mutant), "mutant", "", "disable the named protocol rule, to check that the simulator notices")
	flags.BoolVar(&p.Whole, "whole", false, "do not minimize the script of a failure")
	script := flags.String("script", "", "run the script in this file (as printed by a failure) instead of the seed's script")
	bound := flags.Duration("for", 0, "start no new seed after this duration; 0 means no limit")
	must := flags.Bool("must-hit", false, "fail if a state listed in sim.MustHit was never reached")
	verbose := flags.Bool("v", false, "print the states that were reached and the checks that were made")
	kind := flags.String("contain", "",
		"compare runs with and without an event in one region: all, or one of "+strings.Join(contain.Kinds(), ", "))
	if err := parse(flags, args); err != nil {
		return err
	}
	// A small seed keeps a few megabytes, and allocates a hundred. The limit is for large regions.
	debug.SetGCPercent(800)
	debug.SetMemoryLimit(4 << 30)
	if *kind != "" {
		return compare(contain.Plan{Kind: *kind, Seed: p.Seed, Seeds: p.Seeds, Mutant: contain.Mutant(p.Mutant)}, stdout)
	}
	if *bound > 0 {
		p.Until = time.Now().Add(*bound)
	}
	if *script != "" {
		text, err := os.ReadFile(*script)
		if err == nil {
			p.Script, err = sim.ParseScript(string(text))
		}
		if err != nil {
			return exit.With(exit.Usage, err)
		}
	}
	return printSummary(sim.Execute(p), *must, *verbose, stdout)
}

// errReported fails a command that has printed the reason.
var errReported = exit.With(exit.Failed, nil)

func compare(p contain.Plan, stdout io.Writer) error {
	table, err := contain.Execute(p)
	if err != nil {
		fmt.Fprintf(stdout, "FAILED: %v\n", err)
		return errReported
	}
	fmt.Fprint(stdout, table)
	return nil
}

// printSummary prints the failures, and as its last line what has run.
func printSummary(sum sim.Summary, must, verbose bool, stdout io.Writer) (err error) {
	if verbose {
		fmt.Fprint(stdout, sum.Table())
	}
	if sum.Failed != nil {
		fmt.Fprintf(stdout, "FAILED: %v\n", sum.Failed)
		err = errReported
	}
	if must && len(sum.Missing()) > 0 {
		fmt.Fprintf(stdout, "FAILED: the run is inconclusive, because it never reached these states: %q\n", sum.Missing())
		err = errReported
	}
	fmt.Fprintln(stdout, sum)
	return err
}
