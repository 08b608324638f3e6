// Command prove runs one experiment of docs/claims.md with real processes, and prints what it
// saw. It exits with 1 if the claim did not hold.
//
//	go run ./cmd/prove lost
//	go run ./cmd/prove speed -incumbent /usr/bin/corrosion
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/lab"
	"github.com/firebreak-dev/firebreak/internal/lab/proof"
	"github.com/firebreak-dev/firebreak/internal/lab/real"
)

var experiments = map[string]func(context.Context, proof.Config) (proof.Table, error){
	"lost": proof.Lost, "deleted": proof.Deleted, "complete": proof.Complete, "down": proof.Down,
	"speed": proof.Speed, "growth": proof.Growth, "cold": proof.Cold, "canaries": proof.Canaries, "starved": proof.Starved,
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	if err := run(ctx, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "prove:", err)
		os.Exit(exit.Code(err))
	}
}

func run(ctx context.Context, args []string) (err error) {
	cfg := proof.Config{Say: func(line string) { fmt.Fprintln(os.Stderr, line) }}
	f := flag.NewFlagSet("prove EXPERIMENT", flag.ExitOnError)
	f.StringVar(&cfg.Binary, "program", "", "the program firebreak, for all but speed (default: built from this source)")
	f.StringVar(&cfg.Incumbent, "incumbent", "", "the program of Corrosion, for speed")
	f.IntVar(&cfg.Rounds, "rounds", 5, "of each fault of lost and deleted; speed times 20 writes for each")
	f.DurationVar(&cfg.Hold, "hold", 20*time.Second, "how long each fault of complete, canaries and starved lasts")
	f.StringVar(&cfg.Only, "only", "", "play the days of canaries whose name contains this `text`")
	if len(args) == 0 || experiments[args[0]] == nil {
		f.Usage()
		return exit.With(exit.Usage, fmt.Errorf("want one of %s", strings.Join(slices.Sorted(maps.Keys(experiments)), ", ")))
	}
	_ = f.Parse(args[1:]) // it exits on an error
	if f.NArg() > 0 || cfg.Rounds < 1 || cfg.Hold <= 0 {
		return exit.With(exit.Usage, errors.New("want one experiment, and -rounds and -hold above zero"))
	}
	if cfg.Binary == "" {
		if cfg.Binary, err = real.Build(ctx, "cmd/firebreak"); err != nil {
			return err
		}
	}
	table, err := experiments[args[0]](ctx, cfg)
	if len(table) > 1 {
		err = errors.Join(err, lab.WriteTable(os.Stdout, table))
	}
	return err
}
