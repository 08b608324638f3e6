package session

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/fault"
	"github.com/firebreak-dev/firebreak/internal/dev/fault/link"
	"github.com/firebreak-dev/firebreak/internal/host/file/textfile"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// readFaults reads the files of --script and --latency, and checks that the fleet has the
// nodes and regions that they name.
func (s *session) readFaults(former *devfleet.Plan) (*link.Links, error) {
	p := devfleet.NewPlan(s.Spec)
	if former != nil {
		p = *former
	}
	if s.Script != "" {
		text, err := textfile.Read(s.Script)
		if err != nil {
			return nil, fmt.Errorf("--script: %w", err)
		}
		if s.steps, err = fault.ParseScript(strings.NewReader(text)); err == nil {
			err = s.steps.Check(p)
		}
		if err != nil {
			return nil, fmt.Errorf("--script %s: %w", s.Script, err)
		}
	}
	quality, err := s.readLatency(p)
	if err != nil {
		return nil, fmt.Errorf("--latency %s: %w", s.Latency, err)
	}
	return link.New(link.Config{Seed: s.Seed, Quality: quality}), nil
}

// readLatency returns how good the links are; nil if they are perfect.
func (s *session) readLatency(p devfleet.Plan) (func(from, to link.Node) link.Quality, error) {
	sites, at := sitesOf(p)
	var m link.Map
	switch s.Latency {
	case "", "none":
		return nil, nil
	case "wan":
		m = link.WAN(sites)
	default:
		text, err := textfile.Read(s.Latency)
		if err != nil {
			return nil, err
		}
		if m, err = link.ParseMap(strings.NewReader(text), sites); err != nil {
			return nil, err
		}
	}
	return func(from, to link.Node) link.Quality { return m(at[from], at[to]) }, nil
}

// sitesOf returns all sites, and the site of each node. Global nodes and routers are spread
// over the sites of the regions.
func sitesOf(p devfleet.Plan) ([]link.Site, map[link.Node]link.Site) {
	var sites []link.Site
	for _, r := range p.Spec.Where() {
		sites = append(sites, link.Site(r))
	}
	at := map[link.Node]link.Site{}
	for _, role := range []devfleet.Role{devfleet.Global, devfleet.Router} {
		for i, n := range p.Of(role) {
			at[link.Node(n.String())] = sites[i%len(sites)]
		}
	}
	for _, n := range p.Of(devfleet.Region) {
		at[link.Node(n.String())] = link.Site(n.Where())
	}
	return sites, at
}

// inject carries out a command. Its messages also go to dev's terminal.
func (s *session) inject(ctx context.Context, c fault.Command, say func(string)) error {
	s.say.say("fault: " + c.String())
	if c.Kind == fault.Heal {
		for at := range s.world.Daemons {
			s.world.Hosts.SetLost(at, false)
		}
	}
	err := s.faults.Do(ctx, c, s.echo(say))
	if err != nil && ctx.Err() == nil {
		s.say.sayf("  %v", err)
	}
	return err
}

// echo returns a function that calls say, and also prints the line in dev's terminal.
func (s *session) echo(say func(string)) func(string) {
	return func(line string) {
		s.say.say("  " + line)
		say(line)
	}
}

// runScript carries out the script, until ctx ends.
func (s *session) runScript(ctx context.Context) error {
	if s.warm && !s.awaitRequests(ctx) {
		return nil
	}
	return s.steps.Run(ctx, func(c fault.Command) error { return s.inject(ctx, c, func(string) {}) })
}

// awaitRequests waits until users have sent a request, which they do once an app has run for some
// seconds. It returns false if ctx ends first.
func (s *session) awaitRequests(ctx context.Context) bool {
	for s.tally.Report().Requests == 0 {
		if backoff.Wait(ctx, 100*time.Millisecond) != nil {
			return false
		}
	}
	return true
}

// healWithin bounds the heal before the check.
const healWithin = 2 * time.Minute

// healAll heals all faults that are still active.
func (s *session) healAll(ctx context.Context) error {
	if len(s.faults.Active()) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, healWithin)
	defer cancel()
	if err := s.inject(ctx, fault.Command{Kind: fault.Heal}, func(string) {}); err != nil {
		return fmt.Errorf("heal: %w", errors.Join(err, ctx.Err()))
	}
	return nil
}
