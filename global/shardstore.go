package global

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication/runner"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/serve/watchdog"
)

// shardStore has the database of one shard and its replication. The shard is a region's,
// the issuer's, or the list of regions.
type shardStore struct {
	// Set when it is opened, then constant.
	shard    string // name of the region; empty for the list of regions
	store    store.Store
	runner   *runner.Runner
	peers    *peers
	loop     *watchdog.Loop // of the replication
	tables   map[string]schema.Table
	onRow    func(table string, row store.Row, rank record.Rank) error // called for each row that was loaded or has changed
	onDelete func(key []record.Value) error                            // called for each row that was deleted; may be nil
	onBatch  func()                                                    // called after each batch of rows
	log      *slog.Logger

	once   sync.Once
	loaded chan struct{} // closed once all stored rows were applied
}

func newShardStore(shard string, db store.Store, r *runner.Runner, p *peers, loop *watchdog.Loop, log *slog.Logger) *shardStore {
	l := &shardStore{shard: shard, store: db, runner: r, peers: p, loop: loop, log: log, tables: map[string]schema.Table{}, loaded: make(chan struct{})}
	for _, t := range db.Tables() {
		l.tables[t.Name] = t
	}
	return l
}

// run replicates the database and applies its rows until ctx ends.
func (s *shardStore) run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error {
		defer s.loop.Rest() // the watchdog must not expect progress after the end
		return s.runner.Run(ctx)
	})
	group.Go(func() error { return s.peers.follow(ctx, s.runner) })
	if db, ok := s.store.(interface{ Watch(context.Context) error }); ok {
		group.Go(func() error { return db.Watch(ctx) })
	}
	group.Go(func() error { return s.follow(ctx) })
	return group.Wait()
}

// follow applies every visible row and then every change, in commit order.
func (s *shardStore) follow(ctx context.Context) error {
	for ctx.Err() == nil {
		at, err := s.load(ctx)
		if err == nil {
			err = s.followFeed(ctx, at)
		}
		switch {
		case ctx.Err() != nil:
		case errors.Is(err, store.ErrResync): // the feed no longer has all changes since then: load all rows again
		default:
			return fmt.Errorf("follow changes of database %q: %w", s.shard, err)
		}
	}
	return nil
}

func (s *shardStore) load(ctx context.Context) (store.Position, error) {
	snap, err := s.store.Snapshot(ctx)
	if err != nil {
		return store.Position{}, err
	}
	defer func() { _ = snap.Close() }()
	for _, t := range s.store.Tables() {
		err := snap.Scan(t.Name, nil, func(row store.Row, at record.Position, _ int64) error {
			s.applyRow(t.Name, row, at)
			return nil
		})
		if err != nil {
			return store.Position{}, err
		}
	}
	s.onBatch()
	s.once.Do(func() { close(s.loaded) })
	return snap.Position(), nil
}

func (s *shardStore) followFeed(ctx context.Context, from store.Position) error {
	feed, err := s.store.Feed(from)
	if err != nil {
		return err
	}
	defer func() { _ = feed.Close() }()
	for {
		entries, err := feed.Next(ctx)
		if err != nil {
			return err
		}
		for _, e := range entries {
			for _, c := range e.Changes {
				if c.New != nil {
					s.applyRow(c.Table, c.New, c.Point)
				} else if key, err := c.Key.Columns(); err == nil {
					s.applyDelete(key)
				}
			}
		}
		s.onBatch()
	}
}

// applyRow applies one row. An invalid row can only come from a faulty peer; it is
// skipped and logged.
func (s *shardStore) applyRow(table string, row store.Row, at record.Position) {
	rank, err := s.tables[table].Rank(row, at)
	if err == nil {
		err = s.onRow(table, row, rank)
	}
	if err != nil {
		s.log.Warn("skipped an invalid row", "region", s.shard, "table", table, "version", at, "err", err)
	}
}

// applyDelete applies the deletion of a row.
func (s *shardStore) applyDelete(key []record.Value) {
	if s.onDelete == nil {
		return
	}
	if err := s.onDelete(key); err != nil {
		s.log.Warn("skipped an invalid deletion", "region", s.shard, "err", err)
	}
}

// waitCaughtUp returns once this node has received everything that the given peers had
// received at the time of the call.
func (s *shardStore) waitCaughtUp(ctx context.Context, peers []record.Node) error {
	for _, r := range s.runner.Survey(ctx, peers) {
		if r.Err != nil {
			return fmt.Errorf("database %q: query peer %s: %w", s.shard, r.Node, r.Err)
		}
		if err := s.store.Reach(ctx, r.Have); err != nil {
			return fmt.Errorf("database %q: catch up with peer %s: %w", s.shard, r.Node, err)
		}
	}
	return nil
}

// peers has the state of the other global nodes, as reported by the mesh. Safe for
// concurrent use.
type peers struct {
	changed signalSet

	mu    sync.Mutex // guards known
	known map[record.Node]peerState
}

type peerState struct {
	peer      mesh.Peer
	connected bool
}

func (p *peers) set(peer mesh.Peer, connected bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.known[peer.Node] = peerState{peer, connected}
	p.changed.sendAll()
}

func (p *peers) connected(n record.Node) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.known[n].connected
}

func (p *peers) all() map[record.Node]peerState {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.known)
}

// follow calls r.PeerChanged for every known peer, and again whenever a peer changes.
func (p *peers) follow(ctx context.Context, r *runner.Runner) error {
	changed, cancel := p.changed.subscribe()
	defer cancel()
	told := map[record.Node]peerState{}
	for {
		for n, s := range p.all() {
			if told[n] != s {
				told[n] = s
				r.PeerChanged(s.peer, s.connected)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
	}
}
