package link

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// maxChunks is how many reads a Relay holds in each direction before it stops reading.
const maxChunks = 1024

// Relay carries the TCP connections of a client that cannot use a Port, such as a catalog, to one
// address. It makes the client look far away, killed, or without power. Safe for concurrent use.
type Relay struct {
	// Set by OpenRelay, then constant.
	listener net.Listener
	to       string

	delay  atomic.Int64 // one way, in nanoseconds
	silent atomic.Bool

	mu    sync.Mutex
	conns map[net.Conn]bool // to the server; nil after Close
}

// OpenRelay opens a port on loopback. It delays the data by half the round trip each way.
func OpenRelay(ctx context.Context, to string, roundTrip time.Duration) (*Relay, error) {
	lis, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("relay to %s: %w", to, err)
	}
	r := &Relay{listener: lis, to: to, conns: map[net.Conn]bool{}}
	r.SetRoundTrip(roundTrip)
	return r, nil
}

// SetRoundTrip changes the round trip, also of open connections.
func (r *Relay) SetRoundTrip(d time.Duration) { r.delay.Store(int64(d / 2)) }

// Addr is the address that the client dials.
func (r *Relay) Addr() string { return r.listener.Addr().String() }

// Run carries connections until ctx ends or Close is called.
func (r *Relay) Run(ctx context.Context) {
	var g sync.WaitGroup
	defer g.Wait()
	defer context.AfterFunc(ctx, r.Close)()
	for {
		client, err := r.listener.Accept()
		if err != nil {
			return
		}
		g.Go(func() { r.carry(ctx, client) })
	}
}

func (r *Relay) carry(ctx context.Context, client net.Conn) {
	defer client.Close()
	if r.silent.Load() {
		return
	}
	server, err := new(net.Dialer).DialContext(ctx, "tcp", r.to)
	if err != nil {
		return // the client sees its connection end, and tries again
	}
	if !r.add(server) {
		_ = server.Close() // nothing was sent
		return
	}
	var g sync.WaitGroup
	defer g.Wait()
	g.Go(func() {
		r.copy(server, client)
		if !r.silent.Load() { // else the server must find out by itself
			r.remove(server)
		}
	})
	r.copy(client, server)
	r.remove(server)
	_ = client.Close() // ends the other direction
}

// copy passes bytes on after the delay, until the source ends.
func (r *Relay) copy(to, from net.Conn) {
	type chunk struct {
		due  time.Time
		data []byte
	}
	chunks := make(chan chunk, maxChunks)
	go func() {
		defer close(chunks)
		buf := make([]byte, 32<<10)
		for {
			n, err := from.Read(buf)
			if err != nil {
				return
			}
			chunks <- chunk{time.Now().Add(time.Duration(r.delay.Load())), bytes.Clone(buf[:n])}
		}
	}()
	for c := range chunks {
		_ = backoff.Wait(context.Background(), time.Until(c.due)) // returns no error without an end of the context
		if !r.silent.Load() {
			_, _ = to.Write(c.data) // the other direction notices the end
		}
	}
}

// add remembers a connection to the server. It returns false after Close.
func (r *Relay) add(c net.Conn) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.conns != nil {
		r.conns[c] = true
	}
	return r.conns != nil
}

func (r *Relay) remove(c net.Conn) {
	_ = c.Close() // it may be closed already
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.conns, c)
}

// Silence drops all bytes from now on and closes nothing, like a host that has lost power.
func (r *Relay) Silence() { r.silent.Store(true) }

// Reset ends the connections at once. The client may open new ones.
func (r *Relay) Reset() { r.replace(map[net.Conn]bool{}) }

// Close ends the connections as the kernel does for a killed process, and accepts no more.
// Nothing that the client writes afterwards reaches the server.
func (r *Relay) Close() {
	_ = r.listener.Close() // it may be closed already
	r.replace(nil)
}

func (r *Relay) replace(next map[net.Conn]bool) {
	r.mu.Lock()
	conns := r.conns
	if conns != nil {
		r.conns = next
	}
	r.mu.Unlock()
	for c := range conns {
		_ = c.Close() // killed, not closed
	}
}
