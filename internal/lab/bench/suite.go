package bench

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/lab/plainsqlite"
)

// Suite is a run of several benches.
type Suite struct {
	Config
	All  []Bench  // every bench that exists
	Only []string // names of those that run; none means all but the large ones
}

// Chosen returns the benches that run, in the order of All. An unknown name is an error that
// lists the known ones.
func (s Suite) Chosen() ([]Bench, error) {
	if len(s.Only) == 0 {
		return slices.DeleteFunc(slices.Clone(s.All), func(b Bench) bool { return b.Large }), nil
	}
	var known []string
	for _, b := range s.All {
		known = append(known, b.Name)
	}
	for _, n := range s.Only {
		if !slices.Contains(known, n) {
			return nil, fmt.Errorf("unknown bench %q: want one of %s", n, strings.Join(known, ", "))
		}
	}
	return slices.DeleteFunc(slices.Clone(s.All), func(b Bench) bool { return !slices.Contains(s.Only, b.Name) }), nil
}

// Measure runs the chosen benches. Results that have benches are valid even with an error.
func (s Suite) Measure(ctx context.Context) (Results, error) {
	chosen, err := s.Chosen()
	if err != nil {
		return Results{}, err
	}
	processor, load := ThisMachine()
	found := Results{Machine: Machine{
		Date: time.Now().UTC().Format(time.DateOnly), Commit: commit(),
		CPU: processor, CPUs: runtime.NumCPU(), Load: load,
		Go: runtime.Version(), SQLite: plainsqlite.Version(),
	}}
	if s.Program != "" {
		version, err := exec.CommandContext(ctx, s.Program, "version").Output()
		if err != nil {
			return Results{}, fmt.Errorf("run %s version: %w: name a build of Firebreak that runs on this machine", s.Program, err)
		}
		found.Machine.Program = fmt.Sprintf("%s (%s)", s.Program, strings.TrimSpace(string(version)))
	}
	var failed error
	for _, b := range chosen {
		r, err := b.Measure(ctx, s.Config)
		if ctx.Err() != nil {
			return Results{}, ctx.Err()
		}
		failed = errors.Join(failed, err)
		found.Benches = append(found.Benches, r)
	}
	return found, failed
}

// commit describes what is checked out.
func commit() string {
	out, err := exec.Command("git", "describe", "--always", "--dirty").Output()
	if err != nil {
		return "unknown"
	}
	return strings.TrimSpace(string(out))
}
