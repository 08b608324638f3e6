package bordersim

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
	"github.com/firebreak-dev/firebreak/router/catalog/trial"
)

const (
	ms  = time.Millisecond
	sec = time.Second
)

// The apps. Only deploys change the last two, and always with good rows.
const (
	everywhere = "web"
	inFirst    = "api"
	inSecond   = "blog"
	hasty      = "hasty"   // its deploys end the old machine at once
	patient    = "patient" // its deploys wait for the survival
)

var apps = []string{everywhere, inFirst, inSecond, hasty, patient}

// world is three regions, two routers and some proxies.
type world struct {
	*kernel.Scheduler
	rnd     *rand.Rand
	regions []*region
	routers []*router
	proxies []*proxy

	contents      []*content           // by their number
	lastNumber    uint32               // of a machine or a port; none is used twice
	troubledUntil time.Duration        // the end of the last fault
	deploying     bool                 // a deploy of the patient app waits
	deployedAt    time.Duration        // when the last one began
	lostTester    map[trial.Topic]bool // a foreign proxy has left a router with rows of these on trial
	reached       map[string]int       // states that make a run evidence, and excuses
}

func newWorld(seed uint64) *world {
	w := &world{Scheduler: kernel.NewScheduler(seed), rnd: rand.New(rand.NewPCG(seed, 1)), lostTester: map[trial.Topic]bool{}, reached: map[string]int{}}
	for i := range 3 {
		w.regions = append(w.regions, newRegion(w, fmt.Sprint("r", i)))
	}
	for i := range 2 {
		w.routers = append(w.routers, newRouter(w, fmt.Sprint("router", i)))
	}
	for _, r := range w.regions {
		for range pick(w, 0, 1, 2, 2, 3) {
			w.proxies = append(w.proxies, newProxy(w, r, true))
		}
	}
	if w.oneIn(3) || len(w.proxies) == 0 {
		w.proxies = append(w.proxies, newProxy(w, pick(w, w.regions...), false))
	}
	return w
}

func pick[T any](w *world, of ...T) T { return of[w.rnd.IntN(len(of))] }

func (w *world) oneIn(n int) bool { return w.rnd.IntN(n) == 0 }

func (w *world) number() uint32 {
	w.lastNumber++
	return w.lastNumber
}

func (w *world) clock() time.Time { return time.Unix(1_700_000_000, 0).Add(w.Now()) }

// since returns the present instant of a process that began at start.
func (w *world) since(start time.Duration) instant.Instant {
	return instant.Instant{UnixNano: w.clock().UnixNano(), Mono: w.Now() - start}
}

func (w *world) every(d time.Duration, l *kernel.Life, do func()) {
	w.After(d, l, func() {
		w.every(d, l, do)
		do()
	})
}

func (w *world) wait(d time.Duration) { _ = w.Run(w.Now() + d) } // live returns the error

func (w *world) tracef(format string, args ...any) {
	if *trace && !w.Failed() {
		fmt.Printf("%-10v %s\n", w.Now(), fmt.Sprintf(format, args...))
	}
}

func (w *world) failf(format string, args ...any) { w.Fail(fmt.Errorf(format, args...)) }
