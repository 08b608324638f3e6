package catalog_test

import (
	"cmp"
	"fmt"
	"net"
	"runtime"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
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

// cpuTime includes the time of the garbage collector.
func cpuTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it fails only with a bad argument
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// nthOfMany returns a machine of a large app.
func nthOfMany(i int, healthy bool) *routerv1.WatchResponse {
	resp := machine(fmt.Sprintf("m%013d", i))
	m := resp.GetMachine()
	m.Worker = fmt.Sprint("worker-", i%199)
	m.Addresses = []string{fmt.Sprintf("10.0.%d.%d", i>>8, i&255)}
	m.Services = []*regionv1.Service{{Name: "http", Port: 80}}
	m.State = regionv1.MachineState_MACHINE_STATE_STARTED
	m.Routable = healthy
	if !healthy {
		m.Health = regionv1.HealthStatus_HEALTH_STATUS_FAILING
	}
	return resp
}

// BenchmarkRunningCatalog measures a machine that fails or recovers, from a router's stream to Lookup and the
// last-good file.
func BenchmarkRunningCatalog(b *testing.B) {
	const size = 20_000
	for _, home := range []string{"", "iad"} {
		b.Run("home="+cmp.Or(home, "none"), func(b *testing.B) {
			e := newEdge(b)
			r := e.router("r1", live)
			for i := range size {
				r.say(nthOfMany(i, true))
			}
			r.say(synced(true))
			c, _ := start(b, catalog.Config{Routers: []string{r.addr}, TLS: e.tls(), Home: home, Dir: b.TempDir()})
			until(b, c, "all machines", func(v catalog.View) bool { return len(v.Endpoints) == size })
			r.mu.Lock()
			clear(r.says) // only the catalog's heap is to count
			r.mu.Unlock()
			runtime.GC()
			begun := cpuTime()
			for n := 0; b.Loop(); n++ {
				r.say(nthOfMany(n/2*37%size, n%2 == 1))
				until(b, c, "the change", func(v catalog.View) bool { return len(v.Endpoints) == size-1+n%2 })
			}
			b.ReportMetric((cpuTime()-begun).Seconds()*1000/float64(b.N), "cpu-ms/op")
		})
	}
}
