package catalog

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/peer"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim/watchbundle"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

const (
	queueLength   = 256                    // messages read ahead of their processing; then the stream has to wait
	bundlesAhead  = 2                      // of those, large bundles
	goodbyeWithin = 500 * time.Millisecond // how long a stop waits for the router to take the goodbye
	maxReceive    = 4 << 20

	// window is how many bytes a router may send before they are read. Without a fixed size, gRPC
	// answers each change with a ping to estimate the bandwidth, and the router must answer that.
	window = 2 << 20
)

func dial(addr string, cfg *tls.Config) (*grpc.ClientConn, error) {
	return grpc.NewClient("dns:///"+addr, append(rpc.UpgradeHint(addr),
		grpc.WithTransportCredentials(credentials.NewTLS(cfg)),
		grpc.WithNoProxy(), // HTTPS_PROXY is for hosts outside the fleet
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: patience.RouterPing, Timeout: patience.RouterPong, PermitWithoutStream: true}),
		grpc.WithStaticStreamWindowSize(window),
		grpc.WithStaticConnWindowSize(2*window),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxReceive)),
		grpc.WithDisableServiceConfig(),
	)...)
}

type watchStream = grpc.BidiStreamingClient[routerv1.WatchRequest, routerv1.WatchResponse]

// pipe carries the messages of one stream between its link and drive. The zero pipe carries none.
type pipe struct {
	requests chan []*routerv1.WatchRequest
	messages chan *routerv1.WatchResponse
	bundles  chan struct{}             // has a value for each large bundle in messages
	reader   *watchbundle.RouterReader // only drive uses it
}

func newPipe() pipe {
	return pipe{
		requests: make(chan []*routerv1.WatchRequest), messages: make(chan *routerv1.WatchResponse, queueLength),
		bundles: make(chan struct{}, bundlesAhead), reader: &watchbundle.RouterReader{},
	}
}

func isLargeBundle(msg *routerv1.WatchResponse) bool {
	return len(msg.GetBundle()) > watchbundle.SmallBytes
}

// put queues a message. It drops the message once ctx has ended.
func (p pipe) put(ctx context.Context, msg *routerv1.WatchResponse) {
	if isLargeBundle(msg) {
		select {
		case p.bundles <- struct{}{}:
		case <-ctx.Done():
			return
		}
	}
	select {
	case p.messages <- msg:
	case <-ctx.Done():
	}
}

// drain calls fn with a message that came from p.messages and with those that wait behind it, so that a
// burst becomes visible at once. It opens bundles, and stops after about queueLength calls.
func (p pipe) drain(msg *routerv1.WatchResponse, fn func(*routerv1.WatchResponse, time.Time)) error {
	var now time.Time
	calls := 0
	count := func(msg *routerv1.WatchResponse) {
		calls++
		fn(msg, now)
	}
	for {
		now = time.Now()
		if isLargeBundle(msg) {
			<-p.bundles
		}
		if err := p.reader.Each(msg, count); err != nil || calls > queueLength || len(p.messages) == 0 {
			return err
		}
		msg = <-p.messages
	}
}

// takes returns the channel for a queue of requests, or nil if the queue is empty.
func (p pipe) takes(queue []*routerv1.WatchRequest) chan<- []*routerv1.WatchRequest {
	if len(queue) == 0 {
		return nil
	}
	return p.requests
}

// link is one stream to a router, on a connection of its own.
type link struct {
	conn       *grpc.ClientConn
	stream     watchStream
	streamCtx  context.Context
	endStream  func()
	release    func() // ends the guard
	distrusted atomic.Bool
}

// openLink returns a link that outlives ctx, so that it can say goodbye. The caller closes it.
func (c *Client) openLink(ctx context.Context, addr string) (*link, error) {
	if c.cfg.Home != "" { // the next router must have its turn before the catalog is settled
		limited, cancel := context.WithTimeout(ctx, patience.RouterPong)
		defer cancel()
		ctx = limited
	}
	conn, err := dial(addr, c.cfg.TLS)
	if err != nil {
		return nil, fmt.Errorf("dial: %w", err)
	}
	l := &link{conn: conn, release: func() {}}
	l.streamCtx, l.endStream = context.WithCancel(context.WithoutCancel(ctx))
	opened := context.AfterFunc(ctx, l.endStream)
	l.stream, err = routerv1.NewRouterServiceClient(conn).Watch(l.streamCtx)
	opened()
	if err != nil {
		l.close()
		return nil, fmt.Errorf("watch: %w", cmp.Or(ctx.Err(), err))
	}
	if p, ok := peer.FromContext(l.stream.Context()); ok && c.cfg.Guard != nil {
		l.release = c.cfg.Guard(p.AuthInfo.(credentials.TLSInfo).State.PeerCertificates, func() {
			l.distrusted.Store(true)
			l.endStream()
		})
	}
	return l, nil
}

func (l *link) close() {
	l.endStream()
	l.release()
	_ = l.conn.Close()
}

// run moves messages until the stream or ctx ends. In the second case it says goodbye if polite returns true.
func (l *link) run(ctx context.Context, p pipe, polite func() bool) error {
	g, running := errgroup.WithContext(ctx)
	saysGoodbye := func() bool { return ctx.Err() != nil && polite() }
	context.AfterFunc(running, func() {
		if saysGoodbye() {
			_ = backoff.Wait(l.streamCtx, goodbyeWithin) // the router ends the stream earlier
		}
		l.endStream()
	})
	g.Go(func() error { return receive(running, l.stream, p) })
	g.Go(func() error { return send(running, l.stream, p.requests, saysGoodbye) })
	err := g.Wait()
	if l.distrusted.Load() {
		return errors.New("the router's certificate is no longer trusted")
	}
	return err
}

// receive reads until the stream ends. Once ctx has ended it drops every message: drive may still
// empty the queue, and a message after a dropped one would leave a gap in the catalog.
func receive(ctx context.Context, stream watchStream, p pipe) error {
	for {
		msg, err := stream.Recv()
		if err != nil {
			return fmt.Errorf("receive: %w", err)
		}
		if ctx.Err() == nil {
			p.put(ctx, msg)
		}
	}
}

// send sends requests. It has a goroutine of its own: a router that waits until its messages are
// read takes no requests meanwhile.
func send(ctx context.Context, stream watchStream, requests <-chan []*routerv1.WatchRequest, saysGoodbye func() bool) error {
	for {
		select {
		case <-ctx.Done():
			if saysGoodbye() {
				_ = stream.Send(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_Goodbye{Goodbye: &routerv1.Goodbye{}}}) // if it is lost, the router forgets this client later
			}
			return ctx.Err()
		case batch := <-requests:
			for _, req := range batch {
				if err := stream.Send(req); err == io.EOF {
					return nil // receive gets the reason
				} else if err != nil {
					return fmt.Errorf("send: %w", err)
				}
			}
		}
	}
}
