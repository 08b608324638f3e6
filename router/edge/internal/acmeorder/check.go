package acmeorder

import (
	"context"
	"crypto/x509"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
	"github.com/firebreak-dev/firebreak/router/edge/internal/certdir"
)

const (
	askEvery   = 500 * time.Millisecond // whether Traefik has loaded an order
	loadWithin = time.Minute            // then it counts as loaded: the user's settings may hide the marker

	lookEvery    = time.Second
	checksAtOnce = 8                // for the home's names, and again for the others
	retryEvery   = 15 * time.Second // between two checks of a name that lacks a certificate
	verifyEvery  = 10 * time.Minute // between two checks of a name that has one
	shakeWithin  = 2 * time.Second  // for a handshake, and for all those before one change

	grace = 5 * time.Minute // how long a name may lack a certificate; a proxy that starts may still be loading it
)

// Run follows the orders and the certificates until ctx ends.
func (s *Schedule) Run(ctx context.Context) {
	var loops sync.WaitGroup
	loops.Go(func() { s.save(ctx) })
	loops.Go(func() { every(ctx, lookEvery, func() { s.check(ctx, true) }) })
	loops.Go(func() { every(ctx, lookEvery, func() { s.check(ctx, false) }) })
	if !s.reloads {
		loops.Go(func() { every(ctx, askEvery, func() { s.confirmOrders(ctx) }) })
	}
	loops.Wait()
}

func every(ctx context.Context, period time.Duration, do func()) {
	for backoff.Wait(ctx, beat.Until(period)) == nil {
		do()
	}
}

// confirmOrders takes out the names whose orders Traefik has loaded. That cancels no order. It cannot wait
// for the next change, because each new certificate makes Traefik repeat the other orders.
func (s *Schedule) confirmOrders(ctx context.Context) {
	s.mu.Lock()
	marker := s.marker()
	hosts := s.in(ordering)
	s.mu.Unlock()
	if len(hosts) == 0 {
		return
	}
	hasMarker, runs := s.cfg.Network.Loaded(ctx, marker)
	for _, host := range hosts {
		s.update(host, func(n *name) {
			switch {
			case n.State != ordering:
			case !runs:
				n.Ordered = time.Now()
			case hasMarker || time.Since(n.Ordered) >= loadWithin:
				n.enter(waiting, time.Now())
			}
		})
	}
}

// check looks at the next few names of the home, or of other regions. So no number of foreign names delays
// the home's.
func (s *Schedule) check(ctx context.Context, atHome bool) {
	var checks sync.WaitGroup
	for _, host := range s.nextChecks(atHome) {
		checks.Go(func() {
			if s.lacksCertificate(ctx, host) {
				answer := s.cfg.Network.Addresses(ctx, host)
				s.update(host, func(n *name) { n.noteAnswer(answer) })
			}
		})
	}
	checks.Wait()

	s.mu.Lock()
	due := len(s.due(time.Now())) > 0 && !s.mayCancel(time.Now())
	s.mu.Unlock()
	if due {
		s.cfg.Changed()
	}
}

// nextChecks returns the names whose checks are longest overdue.
func (s *Schedule) nextChecks(atHome bool) (hosts []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	for _, host := range s.listed {
		switch n := s.Names[host.Name]; {
		case !host.Open:
			n.clearLack()
		case host.AtHome == atHome && !now.Before(n.nextCheck):
			hosts = append(hosts, host.Name)
		}
	}
	slices.SortStableFunc(hosts, func(a, b string) int { return s.Names[a].nextCheck.Compare(s.Names[b].nextCheck) })
	hosts = hosts[:min(len(hosts), checksAtOnce)]
	for _, host := range hosts {
		s.Names[host].nextCheck = now.Add(retryEvery)
	}
	return hosts
}

func (n *name) clearLack() {
	n.lacksSince = time.Time{}
	n.failing = false
}

// lacksCertificate makes a handshake, and notes its result. It returns false if the proxy does not answer.
func (s *Schedule) lacksCertificate(ctx context.Context, host string) (lacks bool) {
	ctx, cancel := context.WithTimeout(ctx, shakeWithin)
	defer cancel()
	leaf, err := s.cfg.Network.Certificate(ctx, host)
	if err != nil {
		return false
	}
	s.update(host, func(n *name) {
		s.noteCertificate(n, host, leaf)
		lacks = n.State != certified
	})
	return lacks
}

// noteCertificate applies the result of a handshake. The caller holds mu.
func (s *Schedule) noteCertificate(n *name, host string, leaf *x509.Certificate) {
	now := time.Now()
	valid := leaf != nil && leaf.VerifyHostname(host) == nil && now.Before(leaf.NotAfter)
	if valid && n.State != certified {
		if n.Tries > 0 && !strings.Contains(s.CA, "letsencrypt.org") { // other CAs must only be spared the failures
			s.Budget.Spent = max(0, s.Budget.Spent-1)
		}
		*n = name{State: certified, nextCheck: now.Add(retryEvery)}
	}
	switch {
	case valid && now.Before(s.overdueAt(leaf)):
		n.clearLack()
		n.nextCheck = now.Add(verifyEvery)
	case n.lacksSince.IsZero():
		n.lacksSince = now
	default:
		n.failing = now.Sub(n.lacksSince) >= grace
	}
	if !valid && n.failing && n.State == certified { // it has expired, or the proxy has lost it
		n.State = loaded
		n.Fresh = true
	}
}

// overdueAt is certdir.OverdueAt, but gives Traefik half of the time in which it renews.
func (s *Schedule) overdueAt(leaf *x509.Certificate) time.Time {
	const day = 24 * time.Hour
	overdue := certdir.OverdueAt(leaf)
	var renewsWithin time.Duration
	switch lifetime := s.cfg.Proxy.Lifetime(); {
	case lifetime == 0 || lifetime >= 90*day:
		return overdue
	case lifetime >= 30*day:
		renewsWithin = 10 * day
	case lifetime >= 6*day:
		renewsWithin = 2 * day
	case lifetime >= day:
		renewsWithin = 6 * time.Hour
	default:
		renewsWithin = 20 * time.Minute
	}
	return leaf.NotAfter.Add(-min(renewsWithin/2, leaf.NotAfter.Sub(overdue)))
}
