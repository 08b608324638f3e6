package rpc

import (
	"context"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/credentials"
)

// http1 is the ALPN protocol of callers that use HTTP/1.1 on the gRPC port:
// Prometheus, curl and firebreak itself. A client that also offers h2 gets
// gRPC.
const http1 = "http/1.1"

// maxWeb limits the number of their connections. Further ones are closed.
const maxWeb = 256

// web serves these callers. Their certificates are checked as for gRPC. It is its own net.Listener,
// which accepts the connections that serveConn passes on.
type web struct {
	srv   *http.Server
	conns chan net.Conn
	open  atomic.Int64
	over  chan struct{} // closed when web stops serving
	end   func()        // closes over
}

func newWeb(handler http.Handler) *web {
	w := &web{conns: make(chan net.Conn), over: make(chan struct{})}
	w.end = sync.OnceFunc(func() { close(w.over) })
	w.srv = &http.Server{
		Handler: handler, ReadHeaderTimeout: 5 * time.Second, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: maxHeaders,
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, callerKey{}, c.(*webConn).caller)
		},
		ConnState: func(c net.Conn, state http.ConnState) {
			if state == http.StateHijacked { // its handler has its own limit
				c.(*webConn).closed()
			}
		},
	}
	return w
}

// webConn is a connection with an authenticated caller.
type webConn struct {
	trackedConn // its function stops counting it against maxWeb
	caller      caller
}

// serveConn serves a connection after its handshake. Its error tells gRPC to
// leave the connection alone.
func (w *web) serveConn(conn net.Conn, from caller) error {
	_ = conn.SetDeadline(time.Time{}) // remove the deadline of the handshake; fails only if the connection is closed
	if w.open.Add(1) > maxWeb {
		w.open.Add(-1)
		conn.Close()
		return credentials.ErrConnDispatched
	}
	c := &webConn{trackedConn{conn, sync.OnceFunc(func() { w.open.Add(-1) })}, from}
	select {
	case w.conns <- c:
	case <-w.over:
		c.Close()
	}
	return credentials.ErrConnDispatched
}

// run serves until ctx ends.
func (w *web) run(ctx context.Context) {
	defer context.AfterFunc(ctx, func() { _ = w.srv.Close() })()
	defer w.end()
	w.srv.BaseContext = func(net.Listener) context.Context { return ctx }
	_ = w.srv.Serve(w) // returns when the server is closed
}

func (w *web) Accept() (net.Conn, error) {
	select {
	case c := <-w.conns:
		return c, nil
	case <-w.over:
		return nil, net.ErrClosed
	}
}

func (w *web) Close() error { w.end(); return nil }

func (w *web) Addr() net.Addr { return &net.TCPAddr{} }
