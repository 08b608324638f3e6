package benchload

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/load/openloop"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// maxFaults is how many different errors are counted by their text. Further ones
// are counted together.
const maxFaults = 20

// faults counts errors by their text.
type faults map[string]uint64

func (f faults) add(err error) {
	if err == nil {
		return
	}
	text := err.Error()
	if errors.Is(err, context.Canceled) {
		text = "interrupted"
	}
	if f[text] == 0 && len(f) >= maxFaults {
		text = "other errors"
	}
	f[text]++
}

// Fault is one kind of failure. Its keys are documented.
type Fault struct {
	Count uint64 `json:"count"`
	Error string `json:"error"`
}

// Report is the outcome of a load. A run with failures has no rate and no
// latencies: they would be those of the part that works.
type Report struct {
	Load      string   `json:"load"`
	Rate      float64  `json:"rate"`
	Seconds   float64  `json:"seconds"`
	Sent      uint64   `json:"sent"`
	Failed    uint64   `json:"failed"`
	Unsent    uint64   `json:"unsent"` // due, and not begun for want of workers
	PerSecond *float64 `json:"per_second,omitempty"`
	P50       *float64 `json:"p50_ms,omitempty"`
	P99       *float64 `json:"p99_ms,omitempty"`
	Max       *float64 `json:"max_ms,omitempty"`
	Errors    []Fault  `json:"errors"`
}

func newReport(cfg Config, r *openloop.Report, faults faults) Report {
	out := Report{
		Load: string(cfg.Kind), Rate: cfg.Rate, Seconds: r.Took.Seconds(),
		Sent: r.Sent, Failed: r.Failed, Unsent: r.Unsent, Errors: []Fault{},
	}
	for _, text := range slices.Sorted(maps.Keys(faults)) {
		out.Errors = append(out.Errors, Fault{faults[text], text})
	}
	slices.SortStableFunc(out.Errors, func(a, b Fault) int { return cmp.Compare(b.Count, a.Count) })
	if out.Good() {
		ms := func(d time.Duration) *float64 { v := float64(d.Microseconds()) / 1000; return &v }
		// The run lasts at least as long as its operations were scheduled for.
		rate := float64(r.Latency.Count()) / max(r.Took.Seconds(), float64(r.Sent)/cfg.Rate)
		out.PerSecond = &rate
		out.P50, out.P99, out.Max = ms(r.Latency.Quantile(0.5)), ms(r.Latency.Quantile(0.99)), ms(r.Latency.Max())
	}
	return out
}

// Good reports whether operations were made, all in time and without an error.
func (r Report) Good() bool {
	return r.Failed == 0 && r.Unsent == 0 && len(r.Errors) == 0 && r.Sent > 0
}

// Progress is the state of a load that runs.
type Progress struct {
	Elapsed      time.Duration
	Done, Failed uint64
	P50, P99     time.Duration // of the last second
}

// tally counts the operations of a load. Safe for concurrent use.
type tally struct {
	mu           sync.Mutex
	done, failed uint64
	last         openloop.Sample // of the last second
}

func (t *tally) add(latency time.Duration, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.done++
	if err != nil {
		t.failed++
	} else {
		t.last.Add(latency)
	}
}

// run calls show every second until ctx ends, also while no operation ends.
func (t *tally) run(ctx context.Context, show func(Progress)) {
	for begun := time.Now(); backoff.Wait(ctx, time.Second) == nil; {
		t.mu.Lock()
		p := Progress{time.Since(begun), t.done, t.failed, t.last.Quantile(0.5), t.last.Quantile(0.99)}
		t.last = openloop.Sample{}
		t.mu.Unlock()
		show(p)
	}
}
