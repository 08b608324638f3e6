// Package homewatch watches one node of a catalog's home region at a time, and learns the addresses of
// the others. It prefers a node that is ready, and leaves one that has not answered for a second.
package homewatch

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim/watchbundle"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

const (
	appsEvery   = 50 * time.Millisecond // between two readings of the wanted apps, at least
	stableAfter = 10 * time.Second      // a stream that lasted this long resets the backoff
)

// Watcher watches the home. Set its fields, then call Run. Only Guard and Answer may be nil.
type Watcher struct {
	Book   *Book
	Client string      // name of the proxy
	TLS    *tls.Config // accepts only nodes of the home
	Dial   func(address string, cfg *tls.Config) (*grpc.ClientConn, error)
	Guard  func(chain []*x509.Certificate, disconnect func()) (release func())
	Logger *slog.Logger

	AllApps     bool            // also watch each app that has a machine
	Apps        func() []string // the apps to watch by name
	AppsChanged <-chan struct{}
	Relist      <-chan struct{}         // begin a new stream
	Events      chan<- []core.NodeEvent // while it is full, events gather: see rowsAhead

	// Answer answers a question of the node, one at a time.
	Answer func(context.Context, *regionv1.EdgeQuestion) *regionv1.EdgeAnswer

	lost atomic.Bool
}

// Lost reports whether the last attempt has reached none of the known nodes. Safe for concurrent use.
func (w *Watcher) Lost() bool { return w.lost.Load() }

// Run watches until ctx ends, and returns nil.
func (w *Watcher) Run(ctx context.Context) error {
	wait := backoff.New(backoff.Config{Base: 100 * time.Millisecond, Max: time.Second}, rand.Uint64())
	state := newWatch(w.AllApps)
	for ctx.Err() == nil {
		begun := time.Now()
		nodes := w.Book.DialOrder()
		l, err := w.pick(ctx, nodes, patience.ReadyNode)
		if err != nil && !w.Lost() && ctx.Err() == nil {
			w.lost.Store(true)
			w.Logger.Warn("no node of the home region answers, so changes arrive only through a router", "err", err)
			w.emit(ctx, core.NodeEvent{Kind: core.NodeLost})
		}
		for l != nil {
			w.lost.Store(false)
			l = w.follow(ctx, l, state)
		}
		if time.Since(begun) > stableAfter {
			wait.Reset()
		}
		select {
		case <-time.After(wait.Next()):
		case <-w.Book.changed:
		case <-ctx.Done():
		}
	}
	return nil
}

func (w *Watcher) emit(ctx context.Context, events ...core.NodeEvent) {
	select {
	case w.Events <- events:
	case <-ctx.Done():
	}
}

// rowsAhead limits the rows that gather while the catalog is busy; then the stream has to wait. The
// catalog installs them together, and builds each app once. With few rows for each install, it would fall
// behind a large change, and a failure would wait in the stream.
const rowsAhead = 8192

// gathered has the events that the catalog has not taken yet.
type gathered struct {
	events []core.NodeEvent
	rows   int // an event without rows counts as one
}

func (g *gathered) add(events []core.NodeEvent) {
	for _, e := range events {
		g.rows += max(len(e.Rows), 1)
	}
	g.events = append(g.events, events...)
}

// follow serves a link until it ends, and closes it. It returns a link to a better node, or nil.
func (w *Watcher) follow(ctx context.Context, l *link, state *watch) (better *link) {
	defer l.close()
	g, running := errgroup.WithContext(ctx)
	context.AfterFunc(running, l.cancel)
	messages := make(chan *regionv1.WatchResponse)
	requests := make(chan []*regionv1.WatchRequest)
	workersChanged := make(chan struct{}, 1)
	var waiting gathered
	var ready atomic.Bool
	ready.Store(l.ready)
	g.Go(func() error { return l.receive(running, messages) })
	g.Go(func() error { return l.send(running, requests) })
	g.Go(func() error { return w.learnMembers(running, l, workersChanged) })
	g.Go(func() error {
		w.answerQuestions(running, l)
		return nil
	})
	g.Go(func() error {
		better = w.findBetter(running, l, &ready)
		return errors.New("another node answers better")
	})
	g.Go(func() error {
		state.begin(l.first, w.Apps())
		var pause <-chan time.Time
		bundles := watchbundle.RegionReader{Keep: true}
		step := func(msg *regionv1.WatchResponse, _ string) error {
			err := state.step(msg)
			if msg.GetInterest() == workersID && !state.unlisted[workersID] {
				wakeup.Send(workersChanged)
			}
			return err
		}
		for appsChanged := w.AppsChanged; ; {
			waiting.add(state.takeEvents())
			catalog := w.Events
			if waiting.rows == 0 {
				catalog = nil
			}
			node := messages
			if waiting.rows >= rowsAhead {
				node = nil
			}
			sender := requests
			if len(state.requests) == 0 {
				sender = nil
			}
			select {
			case <-running.Done():
				return nil
			case catalog <- waiting.events:
				waiting = gathered{}
			case sender <- state.requests:
				state.requests = nil
			case <-appsChanged:
				state.setWanted(w.Apps())
				appsChanged = nil
				pause = time.After(appsEvery)
			case <-w.Relist:
				return errors.New("the catalog needs the lists again")
			case <-pause:
				appsChanged = w.AppsChanged
			case msg := <-node:
				if err := bundles.Each(msg, step); err != nil {
					waiting.add(state.takeEvents()) // of the messages before it
					return fmt.Errorf("watch: %w", err)
				}
				ready.Store(state.ready)
				w.Book.fromNode(state.takeGateways())
			}
		}
	})
	err := g.Wait()
	w.emit(ctx, append(waiting.events, core.NodeEvent{Kind: core.NodeEnded})...)
	w.Logger.Debug("the watch of a node of the home region has ended", "peer", l.address, "err", err)
	return better
}

// findBetter returns a link to any other node once the node of l is silent, or to a ready one while it
// is not ready. It returns nil when ctx ends.
func (w *Watcher) findBetter(ctx context.Context, l *link, ready *atomic.Bool) *link {
	var searchedAt time.Time
	silent := false
	for pause := patience.NodeCheck; backoff.Wait(ctx, pause) == nil; {
		call, cancel := context.WithTimeout(ctx, patience.NodeCheck)
		answers := Answers(call, l.conn)
		cancel()
		pause = patience.NodeCheck
		if silent == answers {
			silent = !answers
			w.emitSilence(ctx, silent)
		}
		others := network.Without(w.Book.DialOrder(), l.address)
		switch {
		case !answers:
			if other, _ := w.pick(ctx, others, patience.ReadyNode); other != nil {
				return other
			}
			pause = redialEvery
		case !ready.Load() && time.Since(searchedAt) >= patience.NodeSearch:
			if other, _ := w.pick(ctx, others, patience.NodeSearch); other != nil {
				if other.ready {
					return other
				}
				other.close()
			}
			searchedAt = time.Now()
		}
	}
	return nil
}

// emitSilence lets the catalog take the home from its router while the node is silent.
func (w *Watcher) emitSilence(ctx context.Context, silent bool) {
	kind := core.NodeResumed
	if silent {
		kind = core.NodeEnded
	}
	w.emit(ctx, core.NodeEvent{Kind: kind})
}
