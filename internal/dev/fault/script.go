package fault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/fault/link"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// Step is a line of a script.
type Step struct {
	At      time.Duration // since the fleet was ready, without the time that earlier commands took
	Command Command
	Line    int
}

// Script is a list of commands, sorted by time.
type Script []Step

// ParseScript reads a script of commands, as in "5s kill region iad".
func ParseScript(r io.Reader) (Script, error) {
	var s Script
	err := ReadScript(r, func(line int, at time.Duration, words []string) error {
		c, err := Parse(words)
		s = append(s, Step{at, c, line})
		return err
	})
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(s, func(a, b Step) int { return cmp.Compare(a.At, b.At) })
	return s, nil
}

// Run carries out the commands until ctx ends. The pause before a command counts from the end of
// the one before, so a slow heal does not shorten the next fault.
func (s Script) Run(ctx context.Context, do func(Command) error) error {
	var at time.Duration
	for _, step := range s {
		if backoff.Wait(ctx, step.At-at) != nil {
			return nil
		}
		at = step.At
		if err := do(step.Command); err != nil && ctx.Err() == nil {
			return fmt.Errorf("script line %d: %s: %w", step.Line, step.Command, err)
		}
	}
	return nil
}

// ReadScript reads lines that begin with a time, and calls take with the words after it.
// Empty lines and those that begin with # are skipped. Every bad line is reported, with
// its number.
func ReadScript(r io.Reader, take func(line int, at time.Duration, words []string) error) error {
	return link.ReadLines(r, func(line int, words []string) error {
		at, err := time.ParseDuration(words[0])
		if err != nil || at < 0 {
			return fmt.Errorf("%q is not a valid time: want a time followed by a command, as in \"5s kill region iad\"", words[0])
		}
		return take(line, at, words[1:])
	})
}

// Check reports every line with a name that does not exist in the fleet.
func (s Script) Check(p devfleet.Plan) error {
	var errs []error
	for _, step := range s {
		if err := step.Command.Check(p); err != nil {
			errs = append(errs, fmt.Errorf("line %d: %w", step.Line, err))
		}
	}
	return errors.Join(errs...)
}
