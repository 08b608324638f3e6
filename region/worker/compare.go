package worker

import (
	"context"
	"maps"
	"math/rand/v2"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// maxReadInLoop limits the rows that a regular comparison reads while changes wait.
const maxReadInLoop = 500

// compareRows has the node's rows read again. If they are many, it first looks in the background whether
// they differ, after a random pause, so that the replicas of a cluster do not all do that at once.
func (l *loop) compareRows(ctx context.Context) {
	if len(l.host.rows) <= maxReadInLoop {
		l.stale = true
		return
	}
	for _, e := range l.host.unsettled {
		e.refusal = nil
	}
	known := maps.Clone(l.host.rows)
	worker := l.host.place.worker
	l.tasks.Go(func() {
		_ = backoff.Wait(ctx, rand.N(l.cfg.Compare)/2) // the call below sees the end of ctx
		limited, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		rows, err := l.node.rows(limited, worker)
		if err != nil {
			return // the next comparison tries again
		}
		differing := maps.Clone(known) // by id: the known row, or nil
		for _, row := range rows {
			differing[row.Id] = known[row.Id]
			if proto.Equal(known[row.Id], asPublished(row)) {
				delete(differing, row.Id)
			}
		}
		send(ctx, l.events, func(_ context.Context, l *loop) {
			for id, row := range differing {
				l.stale = l.stale || l.host.rows[id] == row // else the daemon has written it meanwhile
			}
		})
	})
}
