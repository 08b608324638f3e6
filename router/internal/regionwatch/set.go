// Package regionwatch keeps one stream open to each region in which a client watches an app, and
// passes what arrives to the region's hub.Feed. It moves a stream to another gateway if its gateway
// fails, falls silent or is not ready. A stream without watched apps is closed.
//
// The package also works with the machines that the streams have delivered. It saves them in a file,
// so that a restarted router can serve them while their region is down. And it finds machines that
// run in several regions at once.
package regionwatch

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/router/internal/regionclient"
	"github.com/firebreak-dev/firebreak/router/watch"
	"github.com/firebreak-dev/firebreak/router/watch/hub"
	"github.com/firebreak-dev/firebreak/router/watch/transit"
)

// denialCheckEvery is how often connections are compared with the control file.
const denialCheckEvery = time.Second

// Config configures a Set. All fields are required.
type Config struct {
	Self    fleet.Worker       // the router's name
	Regions *regionclient.Pool // Run closes it at its end
	Hub     *hub.Hub
	Transit *transit.Meter
	Now     func() instant.Instant
	Logger  *slog.Logger
	Metrics Metrics
}

// Set holds the watch of each region. Safe for concurrent use.
type Set struct {
	// Set by NewSet, then constant.
	cfg     Config
	started chan *regionWatch // watches for Run to start; unbuffered, as Run receives at once
	stopped chan struct{}     // closed when Run ends

	contests contestFinder

	mu       sync.Mutex // guards the fields below; held only briefly
	watches  map[fleet.Region]*regionWatch
	saved    map[fleet.Region]watch.Saved // by the previous run, of regions whose watch has not started yet
	removals map[fleet.Region]int64       // see NoteRemoval
}

// NewSet returns a set without watches.
func NewSet(cfg Config) *Set {
	return &Set{
		cfg: cfg, started: make(chan *regionWatch), stopped: make(chan struct{}),
		watches: map[fleet.Region]*regionWatch{}, saved: map[fleet.Region]watch.Saved{},
		removals: map[fleet.Region]int64{},
	}
}

// Run runs the regions' watches as they are started, until ctx ends. Meanwhile it closes the
// connections to denied gateways, and at its end all others.
func (s *Set) Run(ctx context.Context) error {
	defer s.cfg.Regions.Close()
	g, ctx := errgroup.WithContext(ctx)
	defer close(s.stopped)
	t := time.NewTicker(denialCheckEvery)
	defer t.Stop()
	for {
		select {
		case <-t.C:
			s.cfg.Regions.CloseDenied()
		case h := <-s.started:
			g.Go(func() error { return h.run(ctx) })
		case <-ctx.Done():
			return g.Wait()
		}
	}
}

// Feed returns the feed of a region. If the watch is new, it waits until Run has started it.
func (s *Set) Feed(name fleet.Region) *hub.Feed {
	client := s.cfg.Regions.Client(name)
	s.mu.Lock()
	h, ok := s.watches[name]
	if !ok {
		h = newRegionWatch(&s.cfg, name, client, s.saved[name])
		delete(s.saved, name)
		s.watches[name] = h
	}
	s.mu.Unlock()
	if !ok {
		select {
		case s.started <- h:
		case <-s.stopped:
		}
	}
	return h.feed
}

// allSaved returns what the next start needs of every region.
func (s *Set) allSaved() map[fleet.Region]watch.Saved {
	s.mu.Lock()
	out := maps.Clone(s.saved)
	watches := slices.Collect(maps.Values(s.watches))
	s.mu.Unlock()
	for _, h := range watches {
		h.feed.Read(func(core *watch.Region) { out[h.name] = core.Save() })
	}
	return out
}
