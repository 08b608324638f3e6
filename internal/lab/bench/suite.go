package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/google/renameio/v2"

	"github.com/firebreak-dev/firebreak/internal/lab/store/plain"
)

// Suite is a run of several benches.
type Suite struct {
	Config
	All  []Bench  // every bench that exists
	Only []string // names of those that run; none means all but the large ones
	File string   // keeps the results of a run without Only; empty keeps none
	Keep bool     // with Only, replaces the results of those benches in File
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
			return nil, fmt.Errorf("unknown bench %q: there are %s", n, strings.Join(known, ", "))
		}
	}
	return slices.DeleteFunc(slices.Clone(s.All), func(b Bench) bool { return !slices.Contains(s.Only, b.Name) }), nil
}

// Measure runs the chosen benches, and saves their results unless one failed. The results are
// valid with an error too, unless ctx has ended.
func (s Suite) Measure(ctx context.Context) (Results, error) {
	chosen, err := s.Chosen()
	if err != nil {
		return Results{}, err
	}
	processor, load := ThisMachine()
	found := Results{Machine: Machine{
		Date: time.Now().UTC().Format(time.DateOnly), Commit: commit(),
		CPU: processor, CPUs: runtime.NumCPU(), Load: load,
		Go: runtime.Version(), SQLite: plain.Version(),
	}}
	var failed error
	for _, b := range chosen {
		r, err := b.Measure(ctx, s.Config)
		if ctx.Err() != nil {
			return Results{}, ctx.Err()
		}
		failed = errors.Join(failed, err)
		found.Benches = append(found.Benches, r)
	}
	if failed != nil || s.File == "" {
		return found, failed
	}
	return found, s.save(found)
}

// save keeps the results of all benches, and with Keep those of some. The large benches run only
// when they are named, so their results stay.
func (s Suite) save(found Results) error {
	if len(s.Only) == 0 {
		before, _ := Load(s.File) // a run of all benches also replaces a damaged file
		for _, x := range before.Benches {
			if slices.ContainsFunc(s.All, func(b Bench) bool { return b.Large && b.Name == x.Name }) {
				found.Benches = append(found.Benches, x)
			}
		}
		return found.Save(s.File)
	}
	if !s.Keep {
		return nil
	}
	before, err := Load(s.File)
	if err != nil {
		return err
	}
	return before.Merge(found, s.All).Save(s.File)
}

// commit describes what is checked out.
func commit() string {
	out, err := exec.Command("git", "describe", "--always", "--dirty").Output()
	if err != nil {
		return "unknown"
	}
	return strings.TrimSpace(string(out))
}

// WriteDocument puts the table of a file of results into a document.
func WriteDocument(path, results string) error {
	r, err := Load(results)
	if err != nil {
		return err
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	updated, err := Splice(string(text), r.Markdown())
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return renameio.WriteFile(path, []byte(updated), 0o644)
}
