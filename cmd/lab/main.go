// Command lab runs the laboratory: the simulator, the benches, and the checks of docs/claims.md.
// Run it from the repository's root. It exits with 1 if a check fails, and with 2 on wrong
// arguments.
//
//	go run ./cmd/lab sim -seeds 100
//	go run ./cmd/lab bench -only apply,region
//	go run ./cmd/lab prove lost
//	go run ./cmd/lab claims -short
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

const usage = `usage: lab COMMAND [FLAGS]

  sim      run the fleet under the simulator, for many seeds
  bench    measure Firebreak against its targets
  prove    run one experiment of docs/claims.md with real processes
  soak     run real processes under churn and restarts, and check that nothing accumulates
  claims   run the commands of docs/claims.md

lab COMMAND -h lists the flags.
`

// commands define their flags in the set, parse the arguments, and print their result.
var commands = map[string]func(flags *flag.FlagSet, args []string, stdout io.Writer) error{
	"sim":      runSim,
	"bench":    runBench,
	"prove":    runProve,
	"soak":     runSoak,
	"claims":   runClaims,
	"barenode": runBareNode, // started by the bench "node"
}

func main() { os.Exit(run(os.Args[1:], os.Stdout, os.Stderr)) }

// run returns the exit code.
func run(args []string, stdout, stderr io.Writer) int {
	if len(args) == 0 || commands[args[0]] == nil {
		fmt.Fprint(stderr, usage)
		return exit.Usage
	}
	flags := flag.NewFlagSet("lab "+args[0], flag.ContinueOnError)
	flags.SetOutput(stderr)
	err := commands[args[0]](flags, args[1:], stdout)
	if err == nil || errors.Is(err, flag.ErrHelp) {
		return exit.Complete
	}
	if err.Error() != "" {
		fmt.Fprintf(stderr, "%s: %v\n", flags.Name(), err)
	}
	return exit.Code(err)
}

// parse parses arguments that must all be flags.
func parse(flags *flag.FlagSet, args []string) error {
	switch err := flags.Parse(args); {
	case errors.Is(err, flag.ErrHelp):
		return err
	case err != nil:
		return exit.With(exit.Usage, nil) // Parse has printed it
	case flags.NArg() > 0:
		return usageError("unexpected argument %q", flags.Arg(0))
	}
	return nil
}

func usageError(format string, args ...any) error {
	return exit.With(exit.Usage, fmt.Errorf(format, args...))
}

// untilSignal returns a context that SIGINT and SIGTERM cancel, so that a command can stop its
// fleet. A second signal ends the process at once.
func untilSignal() (context.Context, context.CancelFunc) {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	return ctx, stop
}
