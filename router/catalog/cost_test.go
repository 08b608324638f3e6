package catalog_test

import (
	"fmt"
	"net"
	"sync/atomic"
	"testing"

	"github.com/firebreak-dev/firebreak/router/catalog"
)

// countingListener counts the bytes that are read from its connections.
type countingListener struct {
	net.Listener
	read *atomic.Int64
}

func (l countingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return countingConn{conn, l.read}, err
}

type countingConn struct {
	net.Conn
	read *atomic.Int64
}

func (c countingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.read.Add(int64(n))
	return n, err
}

// A router with a thousand proxies would spend a quarter of its time on such answers.
func TestACatalogDoesNotAnswerEachChange(t *testing.T) {
	const changes, smallestFrame = 200, 39 // a ping of HTTP/2 in a TLS record
	e := newEdge(t)
	r := e.router("r1", live, synced(true))
	c, _ := start(t, catalog.Config{Routers: []string{r.addr}, TLS: e.tls()})
	until(t, c, "complete", func(v catalog.View) bool { return v.Complete })
	before := r.read.Load()
	for i := 1; i <= changes; i++ {
		r.say(machine(fmt.Sprint(i)))
		until(t, c, "the next machine", func(v catalog.View) bool { return len(v.Endpoints) == i })
	}
	if sent, most := r.read.Load()-before, int64(changes*smallestFrame/2); sent > most {
		t.Errorf("the catalog sent %d bytes for %d changes, want at most %d", sent, changes, most)
	}
}
