package proxy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/lab/link"
	"github.com/firebreak-dev/firebreak/internal/lab/loopback"
)

// The ends of a Relay's link.
const (
	near link.Node = "proxy"
	far  link.Node = "router"
)

// Relay puts a distance between a router and the processes that dial Addr in its place. Safe for
// concurrent use.
type Relay struct {
	// Set by OpenRelay, then constant.
	Addr     string
	to       string
	links    *link.Links
	listener net.Listener
	port     *link.Port // delays what is written to the router, and to its clients
}

// OpenRelay opens a relay to host:port of a router, without a delay. Run closes it.
func OpenRelay(to string) (*Relay, error) {
	r := &Relay{to: to, links: link.New(link.Config{})}
	r.links.Name(to, far)
	r.links.Name("127.0.0.1", far) // every connection to loopback comes from there
	r.port = r.links.Open(near)
	var err error
	if r.listener, err = r.port.Listen(net.JoinHostPort(loopback.Host(), "0")); err != nil {
		return nil, fmt.Errorf("relay to %s: %w", to, err)
	}
	r.Addr = r.listener.Addr().String()
	return r, nil
}

// SetRoundTrip sets the time that the relay adds to a round trip, also of open connections.
func (r *Relay) SetRoundTrip(d time.Duration) {
	r.links.Mend()
	r.links.Add(link.Rule{Nodes: []link.Node{near}, Quality: link.Quality{Delay: d / 2}})
}

// Run carries connections until ctx ends.
func (r *Relay) Run(ctx context.Context) error {
	var g sync.WaitGroup
	defer g.Wait()
	defer r.port.Kill()
	defer context.AfterFunc(ctx, r.port.Kill)()
	for {
		from, err := r.listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return nil
		} else if err != nil {
			return fmt.Errorf("relay to %s: %w", r.to, err)
		}
		g.Go(func() { r.carry(ctx, from) })
	}
}

func (r *Relay) carry(ctx context.Context, from net.Conn) {
	defer from.Close()
	to, err := r.port.Dial(ctx, r.to)
	if err != nil {
		return // the client sees its connection end, and tries again
	}
	var g sync.WaitGroup
	for _, way := range [][2]net.Conn{{from, to}, {to, from}} {
		g.Go(func() {
			_, _ = io.Copy(way[0], way[1]) // the end of one direction ends both
			_, _ = from.Close(), to.Close()
		})
	}
	g.Wait()
}
