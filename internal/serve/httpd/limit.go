package httpd

import (
	"net"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

func newRefused(reg prometheus.Registerer) *prometheus.CounterVec {
	return promauto.With(reg).NewCounterVec(prometheus.CounterOpts{
		Name: "firebreak_http_refused_total", Help: "HTTP connections and requests refused at a limit, by limit: connection, request or body. Connections are closed; requests get a 503.",
	}, []string{"what"})
}

// limitedListener is a listener with a limit on open connections. It closes further
// connections at once, so that clients see the problem and can retry.
type limitedListener struct {
	net.Listener
	secure  bool // the connections use TLS
	limit   int64
	open    atomic.Int64
	refused prometheus.Counter
}

func (l *limitedListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if l.open.Add(1) <= l.limit {
			return &limitedConn{Conn: &headerTimeoutConn{Conn: c, silent: !l.secure, secure: l.secure}, l: l}, nil
		}
		l.open.Add(-1)
		l.refused.Inc()
		_ = c.Close()
	}
}

// limitedConn is a connection that counts towards the limit until it is closed.
type limitedConn struct {
	net.Conn
	l    *limitedListener
	once sync.Once
}

// reset makes Close send a TCP reset, so that the client sees an error.
func (c *limitedConn) reset() {
	if tcp, ok := c.Conn.(*headerTimeoutConn).Conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // fails only if the connection is closed
	}
}

func (c *limitedConn) Close() error {
	c.once.Do(func() { c.l.open.Add(-1) })
	return c.Conn.Close()
}

// limitRequests answers 503 to requests above a limit. It counts requests over all
// connections, because an HTTP/2 connection may have many.
func limitRequests(most int64, refused prometheus.Counter, large *bodies, next http.Handler) http.Handler {
	var now atomic.Int64
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer resetIfAborted(r)
		defer now.Add(-1)
		if now.Add(1) > most {
			refused.Inc()
			w.Header().Set("Retry-After", "1")
			http.Error(w, "concurrent request limit reached: try again", http.StatusServiceUnavailable)
			return
		}
		plain, ok := decompressed(w, r)
		if ok {
			counted, done := large.of(plain)
			defer done()
			next.ServeHTTP(w, counted)
		}
		drainBody(w, r)
	})
}
