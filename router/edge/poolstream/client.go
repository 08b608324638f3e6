package poolstream

import (
	"cmp"
	"context"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	poolv1 "github.com/firebreak-dev/firebreak/proto/firebreak/pool/v1"
	"github.com/firebreak-dev/firebreak/router/edge/progress"
)

// maxClientText is how many bytes of a client's name or failure reach logs and alarms.
const maxClientText = 200

type stream = grpc.BidiStreamingServer[poolv1.WatchPoolsRequest, poolv1.WatchPoolsResponse]

// client is one stream.
type client struct {
	// Set by newClient, then constant.
	server *Server
	stream stream
	name   string
	checks *checks // nil unless it is a canary

	sent   progress.Mark // the changes of the catalog that are sent
	closed atomic.Bool   // it has closed its sending side

	// Owned by run.
	mirror       *mirror
	hasFixedList bool // its first message has named pools, and no later one has: it may be unable to take others
}

func newClient(s *Server, stream stream, first *poolv1.WatchPoolsRequest) *client {
	c := &client{
		server: s, stream: stream, name: cmp.Or(shorten(first.GetClient()), "without a name"),
		mirror: newMirror(s.cfg.Catalog, first.GetRoutes()), hasFixedList: len(first.GetAddPools()) > 0,
	}
	if first.GetCanary() {
		c.checks = newChecks(c.name)
	}
	return c
}

// run serves the stream. It returns nil if a canary has said goodbye.
func (c *client) run(ctx context.Context, first *poolv1.WatchPoolsRequest) error {
	defer c.mirror.close()
	if err := c.mirror.request(first); err != nil {
		return err
	}
	requests := make(chan *poolv1.WatchPoolsRequest)
	ended := make(chan error, 1)
	go func() { ended <- c.receive(ctx, requests) }() // only the return of run can end a Recv
	for {
		changed := c.server.cfg.Catalog.Changed()
		if err := c.update(); err != nil {
			return err
		}
		select {
		case req := <-requests:
			c.hasFixedList = c.hasFixedList && len(req.GetAddPools()) == 0
			if err := c.mirror.request(req); err != nil {
				return err
			}
		case <-changed:
		case <-c.checks.wakeup():
		case err := <-ended:
			if err != nil || c.checks != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// receive passes requests on until the client closes its side, and returns nil then.
func (c *client) receive(ctx context.Context, requests chan<- *poolv1.WatchPoolsRequest) error {
	for {
		req, err := c.stream.Recv()
		if err != nil {
			c.closed.Store(errors.Is(err, io.EOF))
			return ignoreEOF(err)
		}
		if c.checks != nil && req.GetAnswer() != nil {
			c.checks.answer(req.GetAnswer())
		}
		select {
		case requests <- req:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// update sends what the client lacks, and the check that is due.
func (c *client) update() error {
	check := c.checks.take() // first, so that the update has all changes that the check is about
	if !c.hasFixedList && check != nil && check.onTrial != nil {
		c.mirror.setTrial(check.onTrial, time.Now())
	}
	u := c.mirror.update()
	if !u.isEmpty() {
		c.server.metrics.updates.Inc()
	}
	if check != nil {
		pools, apps := c.mirror.poolsOf(check.onTrial)
		c.checks.setNamed(apps)
		u.setCheck(check.id, pools)
	}
	for _, part := range u.parts {
		if err := c.stream.Send(part); err != nil {
			return err
		}
	}
	c.sent.Set(c.mirror.cursor, nil)
	return nil
}

func ignoreEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func shorten(text string) string {
	return strings.Join(strings.Fields(strings.ToValidUTF8(text[:min(len(text), maxClientText)], "")), " ")
}
