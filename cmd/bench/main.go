// Command bench measures Firebreak against its targets, and prints a table with a
// verdict for each figure. It keeps the results of a run of all benches.
//
//	go run ./cmd/bench                      # all, within 10 minutes; keeps the results
//	go run ./cmd/bench -only apply,region   # some
//	go run ./cmd/bench -only apply -keep    # some; replaces their part of the results
//	go run ./cmd/bench -docs                # show the latest results in docs/performance.md
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"runtime/pprof"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/google/renameio/v2"

	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	"github.com/firebreak-dev/firebreak/internal/lab/bench/enginebench"
	"github.com/firebreak-dev/firebreak/internal/lab/bench/fleetbench"
	"github.com/firebreak-dev/firebreak/internal/lab/store/plain"
)

// The exit codes beside 0.
const (
	exitFailed = 1 // a bench failed, or the results could not be kept
	exitUsage  = 2
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	os.Exit(run(ctx, os.Args[1:], os.Stdout, os.Stderr))
}

func allBenches() []bench.Bench { return slices.Concat(fleetbench.Benches(), enginebench.Benches()) }

// options are the values of the flags.
type options struct {
	bench.Config
	only    []string
	output  string
	results string
	profile string
	list    bool
	docs    bool
	keep    bool
}

func parse(args []string, stderr io.Writer) (o options, err error) {
	f := flag.NewFlagSet("bench", flag.ContinueOnError)
	f.SetOutput(stderr)
	f.Func("only", "names of benches, separated by commas (default all)", func(s string) error { o.only = strings.Split(s, ","); return nil })
	f.StringVar(&o.output, "o", "table", "table or json")
	f.StringVar(&o.results, "results", "internal/lab/bench/results.json", "file for the results of a run of all benches; empty keeps none")
	f.BoolVar(&o.keep, "keep", false, "with -only: replace the results of these benches in the file of -results")
	f.StringVar(&o.Memory, "memory", "/dev/shm", "directory on tmpfs, for what is judged by CPU time")
	f.StringVar(&o.Disk, "disk", os.TempDir(), "directory on a disk, for what waits for it")
	f.Uint64Var(&o.Seed, "seed", 1, "of everything random")
	f.StringVar(&o.Incumbent, "incumbent", "", "program of Corrosion, which the bench \"incumbent\" measures beside Firebreak")
	f.StringVar(&o.profile, "cpuprofile", "", "file for a CPU profile of this process")
	f.BoolVar(&o.list, "list", false, "list the benches and exit")
	f.BoolVar(&o.docs, "docs", false, "show the latest results in docs/performance.md and exit; from the repository's root")
	if err := f.Parse(args); err != nil {
		return o, err
	}
	switch {
	case f.NArg() > 0:
		return o, fmt.Errorf("unexpected argument %q", f.Arg(0))
	case o.output != "table" && o.output != "json":
		return o, fmt.Errorf("-o %s: want table or json", o.output)
	case o.keep && o.results == "":
		return o, errors.New("-keep: want a file in -results")
	}
	o.Say = func(format string, args ...any) { fmt.Fprintf(stderr, format+"\n", args...) }
	return o, nil
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	o, err := parse(args, stderr)
	if errors.Is(err, flag.ErrHelp) {
		return 0
	}
	code := exitUsage
	var chosen []bench.Bench
	if err == nil {
		chosen, err = bench.Select(allBenches(), o.only)
	}
	if err == nil {
		code = exitFailed
		switch {
		case o.list:
			for _, b := range chosen {
				fmt.Fprintf(stdout, "%-10s %s\n", b.Name, b.About)
			}
		case o.docs:
			err = writeDocument(document, o.results)
		default:
			err = o.measure(ctx, chosen, stdout)
		}
	}
	if err != nil {
		fmt.Fprintln(stderr, "bench:", err)
		return code
	}
	return 0
}

// measure runs the benches, prints what they found, and keeps that of all.
func (o options) measure(ctx context.Context, chosen []bench.Bench, stdout io.Writer) error {
	if o.profile != "" {
		f, err := os.Create(o.profile)
		if err == nil {
			defer f.Close()
			err = pprof.StartCPUProfile(f)
		}
		if err != nil {
			return fmt.Errorf("CPU profile: %w", err)
		}
		defer pprof.StopCPUProfile()
	}
	processor, load := bench.ThisMachine()
	found := bench.Results{Machine: bench.Machine{
		Date: time.Now().UTC().Format(time.DateOnly), Commit: commit(), CPU: processor, CPUs: runtime.NumCPU(), Load: load,
		Go: runtime.Version(), SQLite: plain.Version(),
	}}
	var failed error
	for _, b := range chosen {
		r, err := b.Measure(ctx, o.Config)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		failed = errors.Join(failed, err)
		if err != nil || len(r.Figures) > 0 {
			found.Benches = append(found.Benches, r)
		}
	}
	var err error
	if o.output == "json" {
		err = json.NewEncoder(stdout).Encode(found)
	} else {
		err = found.Print(stdout)
	}
	if o.results != "" && failed == nil {
		err = errors.Join(err, o.save(found))
	}
	return errors.Join(failed, err)
}

// save keeps the results of all benches, and with -keep those of some.
func (o options) save(found bench.Results) error {
	if len(o.only) == 0 {
		return found.Save(o.results)
	}
	if !o.keep {
		return nil
	}
	before, err := bench.Load(o.results)
	if err != nil {
		return err
	}
	return before.Merge(found, allBenches()).Save(o.results)
}

// commit describes what is checked out.
func commit() string {
	out, err := exec.Command("git", "describe", "--always", "--dirty").Output()
	if err != nil {
		return "unknown"
	}
	return strings.TrimSpace(string(out))
}

// document is the page that shows the latest results.
const document = "docs/performance.md"

// writeDocument puts the table of a file of results into a document.
func writeDocument(path, results string) error {
	r, err := bench.Load(results)
	if err != nil {
		return err
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	updated, err := bench.Splice(string(text), r.Markdown())
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return renameio.WriteFile(path, []byte(updated), 0o644)
}
