package agent

import (
	"context"
	"net"
	"slices"
	"sync"
)

// Mark is a moment in the life of a client: the number of connections that it has opened so far.
type Mark uint64

// Mark returns the present moment.
func (c *Client) Mark() Mark {
	c.conns.mu.Lock()
	defer c.conns.mu.Unlock()
	return c.conns.last
}

// ConnectedSince reports whether a connection has stayed open since m. If none has, the agent may
// have restarted. No request need fail then, because net/http repeats it on a new connection.
func (c *Client) ConnectedSince(m Mark) bool {
	c.conns.mu.Lock()
	defer c.conns.mu.Unlock()
	return len(c.conns.open) > 0 && c.conns.open[0] <= m
}

// connections lists the open connections. net/http closes one as soon as the agent does.
type connections struct {
	mu   sync.Mutex
	last Mark
	open []Mark // when each was opened, oldest first
}

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// track returns a dial function whose connections are listed.
func (c *connections) track(dial dialFunc) dialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		c.last++
		c.open = append(c.open, c.last)
		return trackedConn{conn, c, c.last}, nil
	}
}

func (c *connections) remove(opened Mark) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.open = slices.DeleteFunc(c.open, func(m Mark) bool { return m == opened })
}

type trackedConn struct {
	net.Conn
	list   *connections
	opened Mark
}

func (t trackedConn) Close() error {
	t.list.remove(t.opened)
	return t.Conn.Close()
}
