package bordersim

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/trial"
	"github.com/firebreak-dev/firebreak/router/watch/hub"
)

// path is the network between a proxy and a router.
type path struct {
	proxy    *proxy
	router   *router
	delay    time.Duration
	cutUntil time.Duration
	conn     *conn // nil while the proxy has none
}

// conn is a stream on a path: the proxy's watch, or one only for trials.
type conn struct {
	*path
	atProxy, atRouter *kernel.Life
	broken            bool // it carries nothing
	asker             *trial.Asker
	tries             []*content // the foreign rows that the proxy has got on trial

	// At the router.
	client                    *hub.Client
	apps                      []string
	unanswered                map[trial.Topic]bool // it has got rows of these on trial since its last answer
	woken, works, saidGoodbye bool
}

func (t *path) isOpen() bool { return t.router.life != nil && t.router.Now() >= t.cutUntil }

func (t *path) dial(onlyTrials bool) *conn {
	p, r := t.proxy, t.router
	c := &conn{path: t, atProxy: &kernel.Life{}, atRouter: &kernel.Life{}, unanswered: map[trial.Topic]bool{}}
	t.conn = c
	r.conns = append(r.conns, c)
	hello := &routerv1.WatchHello{Home: p.home.name, OnlyTrials: onlyTrials}
	c.asker, hello.Check = p.core.Trials.NewAsker(p.want)
	c.toRouter(func() {
		r.tracef("%s: %s joins, only for trials: %v", r.name, p.name, onlyTrials)
		c.noteCheck(hello.GetCheck())
		c.client = r.hub.Join(hub.Connection{Hello: hello, Name: p.name, Wake: c.wake})
		c.wake()
		r.every(hub.TickEvery, c.atRouter, func() {
			c.client.Tick()
			c.wake()
		})
	})
	return c
}

// cut drops all packets for some time. Each side notices that by itself.
func (t *path) cut(d time.Duration) {
	w := t.router.world
	w.tracef("FAULT %s is cut from %s for %v", t.proxy.name, t.router.name, d)
	t.cutUntil = max(t.cutUntil, w.Now()+d)
	if c := t.conn; c != nil && !c.broken {
		c.broken = true
		w.After(pick(w, 0, min(d, 15*sec)), c.atProxy, c.lose)
		w.After(pick(w, 0, min(d, 15*sec), 15*sec), c.atRouter, c.leave)
	}
}

func (c *conn) toRouter(do func()) { c.carry(c.atRouter, do) }
func (c *conn) toProxy(do func())  { c.carry(c.atProxy, do) }

func (c *conn) carry(to *kernel.Life, do func()) {
	if !c.broken {
		c.router.After(c.delay, to, do)
	}
}

func (c *conn) request(req *routerv1.WatchRequest) {
	c.toRouter(func() {
		if req.GetAddApp() == "" {
			c.router.tracef("%s: %s says %v", c.router.name, c.proxy.name, req)
		}
		c.noteRequest(req)
		if err := c.client.Handle(req); err != nil {
			c.router.Fail(err)
		}
		c.wake()
	})
}

// close ends the stream at the proxy.
func (c *conn) close() {
	c.noteTries()
	c.atProxy.End()
	c.asker.Close()
	c.conn = nil
	c.toRouter(c.leave)
}

// lose must be called when the proxy finds the stream ended.
func (c *conn) lose() {
	c.close()
	c.proxy.lose(c)
}

// leave ends the stream at the router.
func (c *conn) leave() {
	r := c.router
	r.tracef("%s: %s leaves", r.name, c.proxy.name)
	c.noteCheck(&routerv1.CheckState{})
	for topic := range c.unanswered { // in any order
		r.lostTester[topic] = true
	}
	c.atRouter.End()
	r.conns = slices.DeleteFunc(r.conns, func(other *conn) bool { return other == c })
	if c.client != nil {
		c.client.Close()
	}
}

// wake lets the watch run a moment later, as its goroutine would.
func (c *conn) wake() {
	if !c.woken {
		c.woken = true
		c.router.After(100*time.Microsecond, c.atRouter, c.step)
	}
}

func (c *conn) step() {
	c.woken = false
	messages, more := c.client.Step()
	var out []*routerv1.WatchResponse
	for i := range messages {
		out = append(out, messages[i].Response())
		if m := &messages[i]; m.OnTrial {
			c.unanswered[trial.Topic{Region: string(m.Region), App: string(m.App)}] = true
		}
	}
	if len(out) > 0 {
		c.toProxy(func() { c.proxy.receive(c, out) })
	}
	if more {
		c.wake()
	}
}
