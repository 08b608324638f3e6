package catalog

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/trial"
)

// maxOtherRouters limits the addresses that a router may name.
const maxOtherRouters = 32

// otherRouters keeps a stream to each router that the catalog does not follow. So every router hears
// when this proxy has survived a row of its home. Only the driver uses it.
type otherRouters struct {
	catalog  *Client
	followed string   // the address of the router that it follows; empty for none
	learned  []string // from a router
	begun    bool     // the first attempt to follow a router has ended
	outdated bool     // streams may differ from the routers

	streams map[string]*trialStream // by address
	running sync.WaitGroup
}

// trialStream is the connection to one other router.
type trialStream struct {
	catalog  *Client
	address  string
	stop     func()
	asker    *trial.Asker                  // nil while it is not connected; only the driver uses it
	requests chan []*routerv1.WatchRequest // of size 1
}

func (o *otherRouters) follow(address string) {
	o.followed = address
	o.begun = true
	o.outdated = true
}

func (o *otherRouters) learn(addresses []string) {
	o.learned = addresses[:min(len(addresses), maxOtherRouters)]
	o.outdated = true
}

// update opens and ends streams, and gives each the answers that it can take now.
func (o *otherRouters) update(ctx context.Context) {
	if o.outdated && o.begun && o.catalog.cfg.Home != "" && o.catalog.cfg.checks() {
		o.connect(ctx)
	}
	o.outdated = false
	for _, s := range o.streams {
		if s.asker == nil || len(s.requests) > 0 {
			continue
		}
		if requests := s.asker.Take(); len(requests) > 0 {
			s.requests <- requests
		}
	}
}

func (o *otherRouters) connect(ctx context.Context) {
	all := network.Distinct(o.catalog.cfg.routers().Current(), o.learned)
	wanted := network.Without(all, o.followed)
	if len(all) == 1 {
		wanted = nil // the catalog will follow it
	}
	streams := map[string]*trialStream{}
	for _, address := range wanted {
		s := o.streams[address]
		if s == nil {
			running, stop := context.WithCancel(ctx)
			s = &trialStream{catalog: o.catalog, address: address, stop: stop, requests: make(chan []*routerv1.WatchRequest, 1)}
			o.running.Go(func() { s.run(running) })
		}
		streams[address] = s
	}
	for address, s := range o.streams {
		if streams[address] == nil {
			s.stop()
			s.disconnect()
		}
	}
	o.streams = streams
}

// wait waits for the streams, whose context must have ended.
func (o *otherRouters) wait() { o.running.Wait() }

// connect queues the hello. Like disconnect, it runs in the driver.
func (s *trialStream) connect() {
	c := s.catalog
	hello := &routerv1.WatchHello{Client: c.cfg.Client, Home: c.cfg.Home, OnlyTrials: true}
	s.asker, hello.Check = c.core.Trials.NewAsker(c.watchForTrial)
	s.requests <- []*routerv1.WatchRequest{{Part: &routerv1.WatchRequest_Hello{Hello: hello}}}
}

func (s *trialStream) disconnect() {
	if s.asker != nil {
		s.asker.Close()
		s.asker = nil
	}
	select {
	case <-s.requests:
	default:
	}
}

// run keeps the stream connected until ctx ends.
func (s *trialStream) run(ctx context.Context) {
	wait := backoff.New(backoff.Config{Base: 100 * time.Millisecond, Max: 5 * time.Second}, rand.Uint64())
	for {
		begun := time.Now()
		err := s.session(ctx)
		s.catalog.cfg.Logger.Debug("the stream for another router's trials has ended", "peer", s.address, "err", err)
		s.catalog.do(ctx, func(*driver) { s.disconnect() })
		if time.Since(begun) > stableSession {
			wait.Reset()
		}
		if backoff.Wait(ctx, wait.Next()) != nil {
			return
		}
	}
}

func (s *trialStream) session(ctx context.Context) error {
	c := s.catalog
	l, err := c.openLink(ctx, s.address)
	if err != nil {
		return err
	}
	defer l.close()
	p := newPipe()
	g, running := errgroup.WithContext(ctx)
	g.Go(func() error { return l.run(running, p, func() bool { return ctx.Err() != nil }) })
	c.do(ctx, func(*driver) {
		if ctx.Err() == nil { // the driver may have stopped this stream meanwhile
			s.connect()
		}
	})
	g.Go(func() error { return s.receive(running, p) })
	for {
		select {
		case <-running.Done():
			return g.Wait()
		case requests := <-s.requests:
			select {
			case p.requests <- requests:
			case <-running.Done():
			}
			c.do(running, func(*driver) {}) // it may have more by now
		}
	}
}

// receive passes the router's messages to the driver until ctx ends, or one is malformed.
func (s *trialStream) receive(ctx context.Context, p pipe) (err error) {
	step := func(msg *routerv1.WatchResponse, _ time.Time) {
		if s.asker != nil {
			s.asker.Step(msg)
		}
	}
	for err == nil {
		select {
		case <-ctx.Done():
			return nil
		case msg := <-p.messages:
			s.catalog.do(ctx, func(*driver) { err = p.drain(msg, step) })
		}
	}
	return err
}
