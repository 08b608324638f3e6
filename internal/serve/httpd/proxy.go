package httpd

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"time"
)

// Unbuffered asks nginx and compatible proxies to pass the response on without
// buffering, which would delay the events of a stream.
func Unbuffered(w http.ResponseWriter) { w.Header().Set("X-Accel-Buffering", "no") }

// Send sends a part of a response at once. It fails if the client does not read it within stall.
func Send(w http.ResponseWriter, part []byte, stall time.Duration) error {
	c := http.NewResponseController(w)
	if err := c.SetWriteDeadline(time.Now().Add(stall)); err != nil {
		return err
	}
	if _, err := w.Write(part); err != nil {
		return err
	}
	return cmp.Or(c.Flush(), c.SetWriteDeadline(time.Time{})) // with a deadline, HTTP/2 would close a stream that has nothing to send
}

type connKey struct{}

type userKey struct{}

// connContext runs in the loop that accepts connections.
func (cfg Config) connContext(ctx context.Context, c net.Conn) context.Context {
	if cfg.Loopback != nil && !cfg.Secured {
		ctx = context.WithValue(ctx, userKey{}, cfg.Loopback.Accepted(c))
	}
	return context.WithValue(ctx, connKey{}, c)
}

// resetIfAborted is deferred around a handler. It resets an HTTP/1.0 connection whose
// handler aborts with a panic: in HTTP/1.0, which nginx speaks to its upstream
// servers, a closed connection marks the end of a complete response.
func resetIfAborted(r *http.Request) {
	p := recover()
	if p == nil {
		return
	}
	if !r.ProtoAtLeast(1, 1) {
		conn, _ := r.Context().Value(connKey{}).(net.Conn)
		if secure, ok := conn.(*tls.Conn); ok {
			conn = secure.NetConn()
		}
		if c, ok := conn.(*limitedConn); ok {
			c.reset()
		}
	}
	panic(p)
}
