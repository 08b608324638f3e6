package worker

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Rehearse returns the problems for which a new daemon would take from a published machine its app or a
// route. It lists each source once, and writes nothing, so it may run beside the worker's daemon. It
// returns an error if the node or a source does not answer, with the problems of the other sources.
func Rehearse(ctx context.Context, cfg Config) (harmful []Problem, err error) {
	cfg.Socket = cmp.Or(cfg.Socket, DefaultSocket)
	n, closeNode, err := dial(cfg)
	if err != nil {
		return nil, err
	}
	defer closeNode()
	l := newLoop(cfg, nil, func() {})
	l.node = n
	l.stale = true
	l.asked = true
	if err := l.refresh(ctx); err != nil {
		return nil, err
	}
	for _, s := range cfg.Sources {
		limited, cancel := context.WithTimeout(ctx, sourceTimeout)
		list, failure := s.List(limited)
		cancel()
		if failure != nil {
			err = fmt.Errorf("source %s: %w", s.Name, failure)
			continue
		}
		l.host.sourceListed(s.Name, list, 0)
	}
	l.host.advance(time.Now())
	for _, s := range l.host.sources {
		for _, p := range slices.Concat(s.leftOut, s.ignored) {
			id := l.host.place.machineID(s, p.Machines[0])
			row := l.host.rows[id]
			if e := l.host.entries[id]; row != nil && (e == nil || e.kept || loses(row, e.want)) {
				harmful = append(harmful, p)
			}
		}
	}
	return harmful, err
}

// loses reports whether a machine's next row lacks its app, or one of its routes.
func loses(row, next *regionv1.Machine) bool {
	kept := trait.Routes(next.Metadata)
	isLost := func(route string) bool { return !slices.Contains(kept, route) }
	return row.App != next.App || slices.ContainsFunc(trait.Routes(row.Metadata), isLost)
}
