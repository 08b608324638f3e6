package proof

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/lab/uplink"
)

// The setting of Storm.
const (
	realNodes      = 8
	simulatedNodes = 256
	uplinkMbit     = 100
	stormOnset     = 5 * time.Second // for the first write of each row and the burst; measured separately
)

// The targets of Storm.
const (
	maxNodeMbit   = 60
	maxRouterMbit = 10
	maxLater      = time.Second // than usual, until a failing machine loses its traffic
)

// storm is one scenario of Storm.
type storm struct {
	method
	size           int // of a row's JSON
	looping, nodes int
	alarm          bool // the loop goes on until its node raises the alarm
	fifth          bool // the limit and the uplinks are a fifth as large, to save CPU time
}

func storms() (all []storm) {
	for _, looping := range []int{1, realNodes} {
		for _, m := range []method{byUpdate, byPublish} {
			for _, size := range []int{200, 4000, 16000} {
				all = append(all, storm{method: m, size: size, looping: looping, nodes: realNodes, alarm: looping == 1 && size == 16000})
			}
		}
		all = append(all, storm{method: byDelete, size: 16000, looping: looping, nodes: realNodes})
	}
	return append(all,
		storm{method: byUpdate, size: 2000, looping: realNodes, nodes: realNodes, fifth: true},
		storm{method: byPut, size: 200, looping: 1, nodes: simulatedNodes},
		storm{method: byPut, size: 16000, looping: 1, nodes: simulatedNodes},
		storm{method: byDelete, size: 4000, looping: 1, nodes: simulatedNodes},
		storm{method: byPutOneRow, size: 16000, looping: simulatedNodes, nodes: simulatedNodes},
	)
}

func (s storm) String() string {
	name := fmt.Sprintf("%d of %d, %g KB, %s", s.looping, s.nodes, float64(s.size)/1000, s.name)
	if s.fifth {
		name += ", limit and uplink / 5"
	}
	return name
}

func (s storm) scale(mbit int) int {
	if s.fifth {
		return mbit / 5
	}
	return mbit
}

// lacksCPU reports whether the loops use up this machine's CPUs. Changes then wait for a CPU and not
// for the network, so their delay is shown but not judged.
func (s storm) lacksCPU() bool { return !s.fifth && s.looping > runtime.NumCPU() }

// stormResult is what a storm did.
type stormResult struct {
	onset, steady, whole uplink.Rates
	requests             judge.Results
	usual, slowest       time.Duration // until a failing machine lost its traffic: before the loop, and during it
	suspicion            error         // the first one
}

// Storm runs retry loops, each for stormOnset and Config.Hold in a new fleet. It must run in a new
// network namespace, and returns [uplink.ErrInUse] otherwise.
func Storm(ctx context.Context, cfg Config) (Table, error) {
	network, err := uplink.Open(ctx)
	if err != nil {
		return nil, err
	}
	table := Table{{"looping nodes, row, write", "Mbit/s of a node (first 5 s)", "to the router", "failed requests", "slowest failed check (usual)"}}
	for _, s := range storms() {
		if !strings.Contains(s.String(), cfg.Only) || ctx.Err() != nil {
			continue
		}
		if s.looping == simulatedNodes && !strings.HasPrefix(s.String(), cfg.Only) {
			continue // it takes three minutes, so a size alone does not select it
		}
		r, failed := s.play(ctx, cfg, network)
		if failed == nil {
			table = append(table, s.row(r))
			cfg.Say(strings.Join(s.row(r), " | "))
			failed = s.verdict(r, cfg.Busy)
		}
		if failed != nil {
			err = errors.Join(err, fmt.Errorf("%v: %w", s, failed))
		}
	}
	if err == nil && len(table) == 1 {
		err = fmt.Errorf("no scenario's name contains %q", cfg.Only)
	}
	return table, errors.Join(err, ctx.Err())
}

func (s storm) row(r stormResult) []string {
	sent := fmt.Sprintf("%.0f (%.0f)", r.steady.Busiest, r.onset.Busiest)
	if s.nodes == simulatedNodes {
		return []string{s.String(), sent, "", "", ""}
	}
	delay := fmt.Sprintf("%.2f s (%.2f)", r.slowest.Seconds(), r.usual.Seconds())
	if s.lacksCPU() {
		delay += ", not judged"
	}
	return []string{
		s.String(), sent, fmt.Sprintf("%.1f (%.1f)", r.steady.Watched, r.onset.Watched),
		devfleet.OutOf(r.requests.Count().Failed, len(r.requests)), delay,
	}
}

// verdict compares a result with the targets.
func (s storm) verdict(r stormResult, busy bool) error {
	var errs []error
	fail := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	rates := r.steady
	if rates.Busiest == 0 || s.nodes == realNodes && r.whole.Watched == 0 {
		fail("no bytes were counted, so the experiment shows nothing")
	}
	if busy && s.nodes == realNodes {
		// On a busy machine the onset may last any time. So count from the start, and leave out the first
		// write of each row, a burst of two seconds, and the write that is being paid for.
		loadMbit := float64((loopRows+s.batch)*s.size) * 8 / 1e6
		rates = r.whole
		rates.Busiest -= (loadMbit*float64(s.nodes) + 2*maxNodeMbit) / rates.Over.Seconds()
		rates.Watched -= (loadMbit*float64(s.looping) + 2*maxRouterMbit) / rates.Over.Seconds()
	}
	if rates.Busiest > maxNodeMbit {
		fail("a node sent %.1f Mbit/s, want at most %d", rates.Busiest, maxNodeMbit)
	}
	if rates.Watched >= maxRouterMbit {
		fail("the router got %.1f Mbit/s, want less than %d", rates.Watched, maxRouterMbit)
	}
	if busy {
		return errors.Join(errs...)
	}
	if later := r.slowest - r.usual; later > maxLater && !s.lacksCPU() {
		fail("a failing machine lost its traffic %.2f s later than usual, want at most %v", later.Seconds(), maxLater)
	}
	return errors.Join(append(errs, r.requests.Check(), r.suspicion)...)
}
