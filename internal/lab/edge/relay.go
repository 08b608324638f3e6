package edge

import (
	"context"
	"fmt"
	"io"
	"net"
	"sync"
)

// relay carries a catalog's connections to one router, so that they can be cut as the kernel
// cuts those of a process that has crashed. A catalog that is merely stopped says goodbye.
// Safe for concurrent use.
type relay struct {
	// Set by openRelay, then constant.
	listener net.Listener
	to       string

	mu    sync.Mutex
	conns map[net.Conn]bool // nil after cut
}

func openRelay(ctx context.Context, to string) (*relay, error) {
	lis, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("relay to %s: %w", to, err)
	}
	return &relay{listener: lis, to: to, conns: map[net.Conn]bool{}}, nil
}

// run carries connections until cut is called.
func (r *relay) run(ctx context.Context) {
	var g sync.WaitGroup
	defer g.Wait()
	for {
		from, err := r.listener.Accept()
		if err != nil {
			return
		}
		g.Go(func() { r.carry(ctx, from) })
	}
}

func (r *relay) carry(ctx context.Context, from net.Conn) {
	defer from.Close()
	to, err := new(net.Dialer).DialContext(ctx, "tcp", r.to)
	if err != nil {
		return // the catalog sees its connection end, and tries again
	}
	defer to.Close()
	if !r.add(to) {
		return
	}
	defer r.remove(to)
	var g sync.WaitGroup
	for _, way := range [][2]net.Conn{{from, to}, {to, from}} {
		g.Go(func() {
			_, _ = io.Copy(way[0], way[1]) // any end of one way ends both
			_, _ = from.Close(), to.Close()
		})
	}
	g.Wait()
}

// add remembers a connection to the router. It returns false after cut.
func (r *relay) add(c net.Conn) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.conns != nil {
		r.conns[c] = true
	}
	return r.conns != nil
}

func (r *relay) remove(c net.Conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.conns, c)
}

// cut closes the relay. Nothing that is written after it returns reaches the router.
func (r *relay) cut() {
	r.mu.Lock()
	conns := r.conns
	r.conns = nil
	r.mu.Unlock()
	_ = r.listener.Close()
	for c := range conns {
		_ = c.Close()
	}
}
