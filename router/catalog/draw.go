package catalog

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
)

const (
	// minDrawn is the number of candidates from which a Transport draws a request's first machine. For a
	// smaller app it sorts them all.
	minDrawn = 64

	// maxDraws is how many avoided machines a request may draw. Then it sorts them all.
	maxDraws = 32

	// Clients choose tags, so an app's draws are bounded: by their number, and by their machines.
	maxSelectors = 4096
	maxOverlap   = 8 // draws for each candidate
)

// draws has the best machines of one View of a large app, for each service that requests have used. So the
// pool is made once for each change, and not for each request. Safe for concurrent use.
type draws struct {
	machines atomic.Int64 // in all draws

	mu         sync.Mutex
	bySelector map[selectorKey]func() *draw
}

// selectorKey has the fields of a Selector, and is comparable.
type selectorKey struct {
	names, region, tag, speaks, host string
	udp, abroad                      bool
}

func keyOf(s endpoint.Selector) selectorKey {
	return selectorKey{strings.Join(s.Names, "\x00"), s.Region, s.Tag, s.Speaks, s.Host, s.UDP, s.Abroad}
}

// of returns the draw of a service. Concurrent requests wait for the one that makes it.
func (d *draws) of(candidates []Endpoint, s endpoint.Selector, locality string) *draw {
	key := keyOf(s)
	d.mu.Lock()
	get := d.bySelector[key]
	if get == nil {
		if d.bySelector == nil || len(d.bySelector) >= maxSelectors || d.machines.Load() >= int64(maxOverlap*len(candidates)) {
			d.bySelector = map[selectorKey]func() *draw{}
			d.machines.Store(0)
		}
		get = sync.OnceValue(func() *draw {
			made := newDraw(candidates, s, locality)
			d.machines.Add(int64(len(made.machines)))
			return made
		})
		d.bySelector[key] = get
	}
	d.mu.Unlock()
	return get()
}

// draw has the best rank of a pool, in a fraction of the memory of its targets. It is never modified.
type draw struct {
	machines []*Endpoint
	sums     []float64 // for each machine, the sum of the loads up to and including its own; nil if they are equal
}

// pools has the memory in which newDraw makes a pool.
var pools = sync.Pool{New: func() any { return new([]endpoint.Target) }}

func newDraw(candidates []Endpoint, s endpoint.Selector, locality string) *draw {
	room := pools.Get().(*[]endpoint.Target)
	defer pools.Put(room)
	*room = slices.Grow(*room, len(candidates))
	defer clear((*room)[:len(candidates)]) // or it would keep this View
	best := endpoint.Best(endpoint.SelectInto(*room, candidates, s, locality))
	d := &draw{machines: make([]*Endpoint, len(best))}
	equal := true
	for i := range best {
		d.machines[i] = best[i].Endpoint
		equal = equal && best[i].Load == best[0].Load
	}
	if equal {
		return d
	}
	d.sums = make([]float64, len(best))
	sum := 0.0
	for i := range best {
		sum += best[i].Load
		d.sums[i] = sum
	}
	return d
}

// next returns a machine, each with a probability in proportion to its load. The draw must have one.
func (d *draw) next(s endpoint.Selector) endpoint.Target {
	i := rand.IntN(len(d.machines))
	if d.sums != nil {
		i, _ = slices.BinarySearch(d.sums, rand.Float64()*d.sums[len(d.sums)-1])
	}
	t := endpoint.Target{Endpoint: d.machines[i]}
	t.Service, _ = s.Of(t.Endpoint)
	for address := range endpoint.Addresses(t.Endpoint) {
		t.Addr = netip.AddrPortFrom(address, uint16(t.Service.Port))
		break
	}
	return t
}

// drawFirst returns the first machine of a request to a large app, with the same probabilities as the
// method machines. It returns false if that method must decide.
func (t *Transport) drawFirst(app string, service endpoint.Selector) (endpoint.Target, bool) {
	e := t.catalog.table.get(app)
	if e == nil || !e.whole || e.rare == nil || e.rare.draws == nil {
		return endpoint.Target{}, false
	}
	d := e.rare.draws.of(e.rare.candidates, service, t.catalog.cfg.Locality)
	if len(d.machines) == 0 {
		return endpoint.Target{}, false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	for range maxDraws {
		if m := d.next(service); t.lateness(m.Addr, now) == 0 {
			return m, true
		}
	}
	return endpoint.Target{}, false
}
