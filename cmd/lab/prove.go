package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/lab/gobuild"
	"github.com/firebreak-dev/firebreak/internal/lab/proof"
	"github.com/firebreak-dev/firebreak/internal/lab/uplink"
)

var experiments = map[string]func(context.Context, proof.Config) (proof.Table, error){
	"lost": proof.Lost, "deleted": proof.Deleted, "complete": proof.Complete, "down": proof.Down,
	"speed": proof.Speed, "growth": proof.Growth, "cold": proof.Cold,
	"canaries": proof.Canaries, "starved": proof.Starved, "deploy": proof.Deploy, "storm": proof.Storm,
}

// runProve runs the experiment that its first argument names, and fails if the claim does not hold.
func runProve(flags *flag.FlagSet, args []string, stdout io.Writer) (err error) {
	cfg := proof.Config{Say: func(line string) { fmt.Fprintln(flags.Output(), line) }}
	flags.StringVar(&cfg.Binary, "program", "", "Firebreak binary for every experiment except speed (default: built from source)")
	flags.StringVar(&cfg.Incumbent, "incumbent", "", "Corrosion binary; speed then also requires Firebreak to beat it")
	flags.IntVar(&cfg.Rounds, "rounds", 5, "repetitions of each fault in lost and deleted; speed times 20 writes per round")
	flags.DurationVar(&cfg.Hold, "hold", 20*time.Second, "how long each fault of complete, canaries, starved and storm lasts")
	flags.StringVar(&cfg.Only, "only", "", "run only the scenarios of canaries or storm whose name contains this `text`")
	flags.BoolVar(&cfg.Busy, "busy", false, "the machine is busy: storm checks only bytes and last values")
	if len(args) == 0 || experiments[args[0]] == nil {
		flags.Usage()
		return usageError("want one of %s", strings.Join(slices.Sorted(maps.Keys(experiments)), ", "))
	}
	if err := parse(flags, args[1:]); err != nil {
		return err
	}
	if cfg.Rounds < 1 || cfg.Hold <= 0 {
		return usageError("want -rounds and -hold above zero")
	}
	ctx, stop := untilSignal()
	defer stop()
	if cfg.Binary == "" {
		if cfg.Binary, err = gobuild.Program(ctx, "cmd/firebreak"); err != nil {
			return err
		}
	}
	table, err := experiments[args[0]](ctx, cfg)
	if errors.Is(err, uplink.ErrInUse) {
		if !cfg.Busy { // hosts share no disk, so the nodes must not wait for one
			if err := os.Setenv("TMPDIR", "/dev/shm"); err != nil {
				return err
			}
		}
		return uplink.Isolate(slices.Concat([]string{"prove"}, args, []string{"-program", cfg.Binary}))
	}
	if len(table) > 1 {
		err = errors.Join(err, devfleet.WriteTable(stdout, table))
	}
	return err
}
