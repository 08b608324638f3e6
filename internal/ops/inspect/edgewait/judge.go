package edgewait

import (
	"context"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

const judgeEvery = time.Second

// Judge compares the errors of new machines with those of their app's other machines in the region. It needs
// no router. Safe for concurrent use.
type Judge struct {
	// Owned by Run.
	counter *counter

	mu        sync.Mutex
	trial     trial
	uncounted []Reason
}

// NewJudge returns a Judge of machines of one app. The names are as in Request, and need not be published yet.
func NewJudge(node regionpb.RegionServiceClient, names, ignoredEdges []string) *Judge {
	return &Judge{counter: newCounter(node, names, ignoredEdges), uncounted: []Reason{}}
}

// Run asks the edges each second. It returns ErrWorse once the machines are clearly worse, and nil when ctx ends.
// It outlasts a node that does not answer: the next answers have all counts.
func (j *Judge) Run(ctx context.Context) error {
	for {
		counts, uncounted, err := j.counter.ask(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			uncounted = []Reason{{Reason: err.Error()}}
		}
		if j.observe(counts, uncounted) == Worse {
			return ErrWorse
		}
		if backoff.Wait(ctx, judgeEvery) != nil {
			return nil
		}
	}
}

func (j *Judge) observe(counts []*regionpb.EdgeCounts, uncounted []Reason) Outcome {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.trial.observe(time.Now(), counts)
	j.uncounted = uncounted
	return j.trial.verdict().Outcome
}

// AwaitStep returns once the machines have had their present share for long enough. It returns ErrWorse if they
// are clearly worse. last says that no larger share follows. Run must be running.
func (j *Judge) AwaitStep(ctx context.Context, last bool) error {
	s := step{begun: time.Now(), requests: j.Verdict().New.Requests, last: last}
	for !j.endStep(s) {
		if err := backoff.Wait(ctx, lookEvery); err != nil {
			return err
		}
	}
	if j.Verdict().Outcome == Worse {
		return ErrWorse
	}
	return nil
}

func (j *Judge) endStep(s step) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.trial.endStep(time.Now(), s)
}

// Verdict returns the verdict so far.
func (j *Judge) Verdict() Verdict {
	j.mu.Lock()
	defer j.mu.Unlock()
	v := j.trial.verdict()
	v.Uncounted = j.uncounted
	return v
}

// AwaitVerdict judges machines at their present share, as the last step of a deploy does.
func AwaitVerdict(ctx context.Context, node regionpb.RegionServiceClient, names, ignoredEdges []string) (Verdict, error) {
	j := NewJudge(node, names, ignoredEdges)
	if err := j.counter.requireOneApp(ctx); err != nil {
		return Verdict{}, err
	}
	judging, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { _ = j.Run(judging) }) // the verdict and ctx say what both calls return
	_ = j.AwaitStep(ctx, true)
	stop()
	running.Wait()
	return j.Verdict(), ctx.Err()
}
