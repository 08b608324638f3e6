package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/pprof"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	"github.com/firebreak-dev/firebreak/internal/lab/bench/enginebench"
	"github.com/firebreak-dev/firebreak/internal/lab/bench/fleetbench"
)

// runBench measures Firebreak against its targets, and prints a verdict for each figure.
func runBench(flags *flag.FlagSet, args []string, stdout io.Writer) error {
	s := bench.Suite{All: slices.Concat(fleetbench.Benches(), enginebench.Benches())}
	s.Say = func(format string, args ...any) { fmt.Fprintf(flags.Output(), format+"\n", args...) }
	flags.Func("only", "names of benches, separated by commas (default all but the large ones)", func(names string) error {
		s.Only = strings.Split(names, ",")
		return nil
	})
	flags.Func("program", "`path` of the program that fleets run (default: build it from this source tree)", func(path string) (err error) {
		s.Program, err = filepath.Abs(path) // edges start in directories of their own
		return err
	})
	flags.StringVar(&s.Memory, "memory", "/dev/shm", "directory on tmpfs, for benches that measure CPU time")
	flags.StringVar(&s.Disk, "disk", os.TempDir(), "directory on a disk, for benches that wait for fsync")
	flags.Uint64Var(&s.Seed, "seed", 1, "random seed")
	flags.Float64Var(&s.Scale, "scale", 1, "size factor for the large benches, such as 0.1")
	flags.StringVar(&s.Incumbent, "incumbent", "", `Corrosion binary, which the bench "region" then measures too`)
	output := flags.String("o", "table", "output format: table or json")
	profile := flags.String("cpuprofile", "", "file for a CPU profile of this process")
	list := flags.Bool("list", false, "list the benches and exit")
	if err := parse(flags, args); err != nil {
		return err
	}
	chosen, err := s.Chosen()
	switch {
	case err != nil:
		return exit.With(exit.Usage, err)
	case *output != "table" && *output != "json":
		return usageError("-o %s: want table or json", *output)
	case !(s.Scale > 0 && s.Scale <= 10):
		return usageError("-scale %v: want more than 0, and at most 10", s.Scale)
	case *list:
		if len(s.Only) == 0 {
			chosen = s.All
		}
		for _, b := range chosen {
			if b.Large {
				b.About += " Runs only with -only."
			}
			fmt.Fprintf(stdout, "%-10s %s\n", b.Name, b.About)
		}
		return nil
	}
	return measure(s, *profile, *output, stdout)
}

func measure(s bench.Suite, profile, output string, stdout io.Writer) error {
	if profile != "" {
		file, err := os.Create(profile)
		if err == nil {
			defer file.Close()
			err = pprof.StartCPUProfile(file)
		}
		if err != nil {
			return fmt.Errorf("CPU profile: %w", err)
		}
		defer pprof.StopCPUProfile()
	}
	ctx, stop := untilSignal()
	defer stop()
	found, err := s.Measure(ctx)
	switch {
	case len(found.Benches) == 0:
		return err
	case output == "json":
		return errors.Join(err, json.NewEncoder(stdout).Encode(found))
	}
	return errors.Join(err, found.Print(stdout))
}

func runBareNode(_ *flag.FlagSet, args []string, stdout io.Writer) error {
	if len(args) != 1 {
		return usageError("want the path of a database")
	}
	return fleetbench.RunBareNode(args[0], stdout)
}
