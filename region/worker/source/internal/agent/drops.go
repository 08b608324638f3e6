package agent

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
)

// Drops returns a number that grows whenever the agent closes a connection, as it does when it
// restarts. No request need fail then: net/http silently repeats a request on a new connection.
func (c *Client) Drops() uint64 { return c.drops.Load() }

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// countDrops makes the connections of dial count for Drops.
func (c *Client) countDrops(dial dialFunc) dialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return countingConn{conn, &c.drops}, nil
	}
}

// countingConn counts its errors, unless this side has closed it. net/http also reads from an idle
// connection, so it notices the end at once.
type countingConn struct {
	net.Conn
	drops *atomic.Uint64
}

func (c countingConn) Read(p []byte) (int, error)  { return c.count(c.Conn.Read(p)) }
func (c countingConn) Write(p []byte) (int, error) { return c.count(c.Conn.Write(p)) }

func (c countingConn) count(n int, err error) (int, error) {
	if err != nil && !errors.Is(err, net.ErrClosed) {
		c.drops.Add(1)
	}
	return n, err
}
