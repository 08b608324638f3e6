package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/lab/soak"
)

// runSoak runs a soak, and fails unless everything ends flat. After a failure it keeps the files.
func runSoak(flags *flag.FlagSet, args []string, stdout io.Writer) (err error) {
	cfg := soak.Config{Say: func(line string) { fmt.Fprintln(flags.Output(), line) }}
	flags.DurationVar(&cfg.For, "for", 30*time.Minute, "how long to run; a minute stands for two days. Below 30m, memory outside the Go heap and the checkpoints of restarted nodes are not judged")
	if err := parse(flags, args); err != nil {
		return err
	}
	if cfg.For <= 0 {
		return usageError("want -for above zero")
	}
	ctx, stop := untilSignal()
	defer stop()
	if cfg.Program, err = soak.Build(ctx); err != nil {
		return err
	}
	if cfg.Dir, err = os.MkdirTemp("", "soak"); err != nil {
		return err
	}
	result, err := soak.Run(ctx, cfg)
	if err == nil {
		err = printSoak(stdout, result)
	}
	if err != nil {
		return fmt.Errorf("%w\nthe files and logs are in %s", err, cfg.Dir)
	}
	return os.RemoveAll(cfg.Dir)
}

// printSoak prints the result, and returns its problems.
func printSoak(stdout io.Writer, result soak.Result) error {
	series, work, problems := result.Tables()
	err := devfleet.WriteTable(stdout, work)
	fmt.Fprintln(stdout)
	err = errors.Join(err, devfleet.WriteTable(stdout, series))
	for _, p := range problems {
		err = errors.Join(err, errors.New(p))
	}
	return err
}
