package readiness

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// If every node of a large region asked all others at once, the answers would come too late, and
// every node would ask again. So a node asks a few peers at a time, stops as
// soon as it is ready, and keeps the answers for its next round if it is not.
const (
	batchSize      = 16
	firstBatchSize = 2 // of a node that was never ready: most of its rounds only find that its peers are not ready either
)

// tally collects the answers of one full round, or of several that did not make the node ready.
type tally struct {
	began   time.Time // no answer is older
	answers map[record.Node]Answer
}

// unasked returns the connected nodes whose answer could still help, in random order. Nodes that
// this one has caught up with come last: they only matter once they are ready.
func (t *tally) unasked(connected []record.Node) []record.Node {
	var missing, unready []record.Node
	for _, i := range rand.Perm(len(connected)) {
		switch n := connected[i]; {
		case !t.answers[n].CaughtUp:
			missing = append(missing, n)
		case !t.answers[n].Fit:
			unready = append(unready, n)
		}
	}
	return append(missing, unready...)
}

// add stores the answers of the peers that this node has caught up with. It returns how many brought
// it closer to being ready. The answer of an unready peer does so only if all known nodes are connected.
func (t *tally) add(answers map[record.Node]Answer, allConnected bool) (useful int) {
	for n, a := range answers {
		if !a.CaughtUp {
			continue
		}
		if a.Fit || allConnected && !t.answers[n].CaughtUp {
			useful++
		}
		t.answers[n] = a
	}
	return useful
}

// askInBatches adds answers to m.tally until they make the node ready, or most answers of a batch are
// of no use. It returns all answers, and the time when it asked last.
func (m *Monitor) askInBatches(ctx context.Context, known, connected []record.Node) (Progress, time.Time, error) {
	todo := m.tally.unasked(connected)
	size := batchSize
	if !m.FitSinceStart() {
		size = firstBatchSize
	}
	for ; ; size = batchSize {
		batch, asked := todo[:min(size, len(todo))], time.Now()
		todo = todo[len(batch):]
		found, err := m.cfg.Source.CatchUp(ctx, batch)
		if err != nil {
			return found, asked, err
		}
		useful := m.tally.add(found.answers, len(connected) == len(known))
		found.answers = m.tally.answers
		if 2*useful <= len(batch) || len(todo) == 0 || Judge(Round{Known: known, Answers: found.answers}).Fit {
			return found, asked, nil
		}
	}
}

// connected returns those of the nodes that can be asked.
func (m *Monitor) connected(nodes []record.Node) []record.Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n record.Node) bool { return !m.cfg.Connected(n) })
}
