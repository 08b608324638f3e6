// Package acmeorder decides when Traefik orders a certificate for a host name.
//
// Traefik orders whenever its configuration changes, and at no other time. So each change of a machine
// would repeat a failed order, until the CA blocks the name, and a quiet edge would never try again. A
// Schedule therefore takes a name's certificate resolver out of the configuration once Traefik has loaded
// it. It puts the resolver back when the name's addresses change, when a pause has passed, and for good
// when the name has its certificate.
package acmeorder

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

const (
	// Let's Encrypt allows five failures an hour for a name, and blocks a name that fails hourly for weeks.
	firstPause  = time.Minute
	pauseFactor = 4
	maxPause    = 6 * time.Hour
	maxAnswers  = 3 // different DNS answers that count; some names change theirs all the time

	askEvery   = 500 * time.Millisecond // whether Traefik has loaded an order
	loadWithin = time.Minute            // then it counts as loaded: the user's settings may hide the marker

	checkEvery     = 15 * time.Second // between two rounds of checks
	checksPerRound = 200
	checksAtOnce   = 8

	maxUnlisted = 1000 // names that are remembered without a route, so that a crashing app causes no orders
)

// Plan is what Traefik's configuration must say.
type Plan struct {
	Orders map[string]bool // the names whose routers have the certificate resolver
	serial int64           // grows with each order
}

// Marker returns a host name that Traefik must answer with status 418 once it has loaded the plan.
func (p Plan) Marker() string { return fmt.Sprintf("order-%d.firebreak.invalid", p.serial) }

type state int

const (
	ordering  state = iota // Traefik has not yet loaded the name's resolver
	waiting                // it has, and no certificate was seen since
	certified              // the resolver stays, so Traefik orders again if it loses its storage
)

type name struct {
	state   state
	since   time.Time     // of the state
	serial  int64         // of the first Plan that has its last order
	pause   time.Duration // between the last order and the next
	checked time.Time     // zero for never
	answers []string      // what DNS has answered so far
}

// Schedule is safe for concurrent use.
type Schedule struct {
	traefik Traefik
	lookup  Lookup
	changed func()

	mu     sync.Mutex
	names  map[string]*name
	listed []string // the argument of the last call of Plan
	given  Plan     // its result
	serial int64    // of the next Plan
}

// New returns a Schedule. Run calls changed when the configuration needs a new Plan.
func New(traefik Traefik, lookup Lookup, changed func()) *Schedule {
	return &Schedule{traefik: traefik, lookup: lookup, changed: changed, names: map[string]*name{}, serial: time.Now().UnixMilli()}
}

// Plan takes all names that need a certificate from ACME. A new name is ordered at once.
func (s *Schedule) Plan(hosts []string) Plan {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.listed = hosts
	current := make(map[string]*name, len(hosts))
	for _, host := range hosts {
		if s.names[host] == nil {
			s.names[host] = &name{}
			s.order(s.names[host], firstPause)
		}
		current[host] = s.names[host]
	}
	if len(s.names) > len(current)+maxUnlisted {
		s.names = current
	}
	s.given = s.plan()
	return s.given
}

func (s *Schedule) plan() Plan {
	p := Plan{Orders: map[string]bool{}, serial: s.serial}
	for _, host := range s.listed {
		if s.names[host].state != waiting {
			p.Orders[host] = true
		}
	}
	return p
}

func (s *Schedule) order(n *name, pause time.Duration) {
	s.serial++
	n.state = ordering
	n.since = time.Now()
	n.serial = s.serial
	n.pause = pause
}

// Run follows the orders until ctx ends.
func (s *Schedule) Run(ctx context.Context) {
	var loops sync.WaitGroup
	loops.Go(func() { every(ctx, askEvery, s.confirmOrders) })
	loops.Go(func() { every(ctx, checkEvery, s.checkNames) })
	loops.Wait()
}

func every(ctx context.Context, pause time.Duration, do func(context.Context)) {
	for backoff.Wait(ctx, pause) == nil {
		do(ctx)
	}
}

// in returns the listed names in a state. The caller holds mu.
func (s *Schedule) in(wanted state) (hosts []string) {
	for _, host := range s.listed {
		if s.names[host].state == wanted {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

// confirmOrders lets the names wait whose orders Traefik has loaded. A single resolver may stay until the
// next change, and usually has its certificate by then. Several must go at once, because each new
// certificate makes Traefik repeat the other orders.
func (s *Schedule) confirmOrders(ctx context.Context) {
	s.mu.Lock()
	given := s.given
	hosts := slices.DeleteFunc(s.in(ordering), func(host string) bool { return s.names[host].serial > given.serial })
	s.mu.Unlock()
	if len(hosts) == 0 {
		return
	}
	loaded, runs := s.traefik.Loaded(ctx, given.Marker())
	if s.confirm(hosts, loaded, runs) > 1 {
		s.changed()
	}
}

// confirm applies Traefik's answer to names that are ordering, and returns how many of them wait now.
func (s *Schedule) confirm(hosts []string, loaded, runs bool) (confirmed int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, host := range hosts {
		switch n := s.names[host]; {
		case n == nil:
		case !runs:
			n.since = time.Now()
		case loaded || time.Since(n.since) >= loadWithin:
			n.state = waiting
			n.since = time.Now()
			confirmed++
		}
	}
	return confirmed
}

// checkNames checks the waiting names in turn.
func (s *Schedule) checkNames(ctx context.Context) {
	s.mu.Lock()
	hosts := s.in(waiting)
	slices.SortStableFunc(hosts, func(a, b string) int { return s.names[a].checked.Compare(s.names[b].checked) })
	s.mu.Unlock()

	var checks errgroup.Group
	checks.SetLimit(checksAtOnce)
	for _, host := range hosts[:min(len(hosts), checksPerRound)] {
		checks.Go(func() error {
			if s.traefik.HasCertificate(ctx, host) {
				s.record(host, true, "")
			} else {
				s.record(host, false, s.lookup(ctx, host))
			}
			return nil
		})
	}
	_ = checks.Wait() // no check returns an error

	s.mu.Lock()
	now := s.plan()
	differs := len(s.listed) > 0 && (now.serial != s.given.serial || !maps.Equal(now.Orders, s.given.Orders))
	s.mu.Unlock()
	if differs {
		s.changed()
	}
}

// record applies the result of a check.
func (s *Schedule) record(host string, hasCertificate bool, answer string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.names[host]
	if n == nil || n.state != waiting {
		return
	}
	isNew := answer != "" && len(n.answers) < maxAnswers && !slices.Contains(n.answers, answer)
	if isNew {
		n.answers = append(n.answers, answer)
	}
	switch {
	case hasCertificate:
		n.state = certified
	case isNew && !n.checked.IsZero(): // the first answer is probably the one with which the order failed
		s.order(n, firstPause*pauseFactor)
	case time.Since(n.since) >= n.pause:
		s.order(n, min(n.pause*pauseFactor, maxPause))
	}
	n.checked = time.Now()
}
