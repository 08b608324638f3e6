package catalog

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

const (
	connectTime   = time.Second // for connecting to one machine
	handshakeTime = 4 * time.Second
	maxIdle       = 256 // idle connections that are kept
	idleTime      = 30 * time.Second

	// A connection is closed when its host has acknowledged nothing for deadAfter. The kernel
	// applies that limit also to a machine that only reads slowly, so uploads and streams get
	// patientFor instead.
	deadAfter  = 4 * time.Second
	patientFor = time.Minute
)

// newBase returns the default of Transport.Base.
func newBase() *http.Transport {
	dialer := &net.Dialer{
		Timeout: connectTime,
		// Probes find a host that died while a request waited for its answer, or in the pool.
		KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: deadAfter / 2, Interval: deadAfter / 4, Count: 3},
	}
	return &http.Transport{
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := dialer.DialContext(ctx, network, address)
			if err != nil {
				return nil, err
			}
			c := &machineConn{TCPConn: conn.(*net.TCPConn)}
			c.setLimit(deadAfter)
			return c, nil
		},
		TLSHandshakeTimeout: handshakeTime,
		MaxIdleConns:        maxIdle, MaxIdleConnsPerHost: maxIdle, IdleConnTimeout: idleTime,
	}
}

// machineConn is a connection to a machine.
type machineConn struct {
	*net.TCPConn

	mu    sync.Mutex
	limit time.Duration // how long its host may be silent
	user  *lease        // nil while it is in the pool
}

// setLimit must be called with mu held, or before the connection is shared. It does not block.
func (c *machineConn) setLimit(limit time.Duration) {
	if c.limit != limit {
		c.limit = limit
		setUserTimeout(c.TCPConn, limit)
	}
}

// lease is one request's use of a connection. The pool may reuse the connection before
// it calls PutIdleConn, so only its current user changes its limit. A lease does nothing
// with the connections of another Base. Safe for concurrent use.
type lease struct{ conn atomic.Pointer[machineConn] }

func (l *lease) begin(conn net.Conn, patient bool) {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	c, ok := conn.(*machineConn)
	if !ok {
		return
	}
	l.conn.Store(c)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.user = l
	if patient {
		c.setLimit(patientFor)
	} else {
		c.setLimit(deadAfter)
	}
}

func (l *lease) bePatient() { l.set(patientFor, l) }

func (l *lease) end() { l.set(deadAfter, nil) }

func (l *lease) set(limit time.Duration, next *lease) {
	c := l.conn.Load()
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.user == l {
		c.user = next
		c.setLimit(limit)
	}
}
