// Package acmeorder decides when Caddy or Traefik orders a certificate for a host name.
//
// Both order a missing certificate again whenever their configuration changes. So a busy edge would repeat
// a failed order until the CA blocks the name. A Schedule therefore says which names the configuration may
// ask certificates for:
//
//   - A name that has a certificate stays, so the proxy renews it without the edge.
//   - A name that has none enters when its order is due, and the edge's budget allows it.
//   - It leaves with the next change. It returns after a pause, or when its addresses change.
//
// The proxy keeps the certificates, so the Schedule makes TLS handshakes with it to see them.
package acmeorder

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

const (
	maxUnlisted = 1000     // names that are remembered without a route, so that a crashing app causes no orders
	maxFile     = 64 << 20 // bytes
)

var hostPattern = regexp.MustCompile(`[\w.-]+`)

// Config configures a Schedule.
type Config struct {
	Proxy   backend.Proxy // a Caddy or Traefik with ACME
	Network Network
	Output  string // path of the proxy's configuration
	File    string // keeps the schedule over a restart; empty for none
	Changed func() // is called when the configuration needs a new Plan
	Logger  *slog.Logger
}

// Host is a name that needs a certificate from ACME.
type Host struct {
	Name   string
	AtHome bool // the edge's home has one of its routes
	Open   bool // one of its routes is served; otherwise nobody misses the certificate
}

// Plan is what the proxy's configuration must say.
type Plan struct {
	Orders map[string]bool // for each name, whether the proxy may ask the CA
	// Marker is a host name that changes with each order, so that the configuration does too. Traefik must
	// answer it with status 418.
	Marker string
}

// saved is the content of Config.File.
type saved struct {
	CA     string           `json:"ca"`
	Serial int64            `json:"serial"` // grows with each order
	Budget budget           `json:"budget"`
	Names  map[string]*name `json:"names"`
}

// Schedule is safe for concurrent use.
type Schedule struct {
	// Set by Open, then constant.
	cfg     Config
	reloads bool            // the proxy is Caddy, whose reloads cancel the orders in progress
	earlier map[string]bool // the words of Config.Output at the start
	unsaved chan struct{}   // of size 1

	mu sync.Mutex
	saved
	listed []Host // the argument of the last call of Plan
}

// Open returns a Schedule that continues the saved one.
func Open(cfg Config) *Schedule {
	s := &Schedule{cfg: cfg, reloads: cfg.Proxy.Kind == "caddy", earlier: map[string]bool{}, unsaved: make(chan struct{}, 1)}
	var err error
	if s.saved, err = statefile.ReadJSON[saved](cfg.File, maxFile); err != nil {
		cfg.Logger.Warn("cannot read the schedule of certificate orders, so it begins anew", "path", cfg.File, "err", err)
	}
	if s.CA != cfg.Proxy.ACME || s.Names == nil {
		s.saved = saved{CA: cfg.Proxy.ACME, Serial: time.Now().UnixMilli(), Names: map[string]*name{}}
	}
	text, _ := os.ReadFile(cfg.Output) // a new edge has none
	for _, word := range hostPattern.FindAllString(string(text), -1) {
		s.earlier[word] = true
	}
	return s
}

// Plan takes all names that need a certificate from ACME, and begins the orders that are due.
func (s *Schedule) Plan(hosts []Host) Plan {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if hasNew := s.list(hosts); hasNew || !s.mayCancel(now) {
		for _, host := range s.due(now) {
			s.Names[host.Name].order(now)
			s.Budget.Spent++
			s.Serial++
			wakeup.Send(s.unsaved)
		}
	}
	p := Plan{Orders: map[string]bool{}, Marker: s.marker()}
	for _, host := range hosts {
		p.Orders[host.Name] = s.Names[host.Name].State != waiting
	}
	return p
}

func (s *Schedule) marker() string { return fmt.Sprintf("order-%d.firebreak.invalid", s.Serial) }

// list replaces the listed names, and reports whether one of them is new. The caller holds mu.
func (s *Schedule) list(hosts []Host) (hasNew bool) {
	s.listed = hosts
	current := make(map[string]*name, len(hosts))
	for _, host := range hosts {
		if s.Names[host.Name] == nil {
			hasNew = true
			s.Names[host.Name] = &name{State: waiting, Fresh: true}
			if s.earlier[host.Name] { // it may have a certificate, which Caddy serves only while the name stays
				s.Names[host.Name].State = loaded
			}
			wakeup.Send(s.unsaved)
		}
		current[host.Name] = s.Names[host.Name]
	}
	if len(s.Names) > len(current)+maxUnlisted {
		s.Names = current
	}
	return hasNew
}

// in returns the listed names in a state. The caller holds mu.
func (s *Schedule) in(wanted state) (hosts []string) {
	for _, host := range s.listed {
		if s.Names[host.Name].State == wanted {
			hosts = append(hosts, host.Name)
		}
	}
	return hosts
}

// Written tells the Schedule that the configuration with the last Plan is in place, and that a reload has
// succeeded if the proxy needs one.
func (s *Schedule) Written() {
	if !s.reloads {
		return // see confirmOrders
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, host := range s.in(ordering) {
		s.Names[host].enter(loaded, time.Now())
		wakeup.Send(s.unsaved)
	}
}

// Withdraw takes out the names whose orders a change of the configuration would repeat. Call it before each
// change. If it returns true, the configuration needs a new Plan.
func (s *Schedule) Withdraw(ctx context.Context) (withdrawn bool) {
	s.mu.Lock()
	hosts := s.in(loaded)
	s.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, shakeWithin)
	defer cancel()
	for _, host := range hosts {
		if s.lacksCertificate(ctx, host) {
			withdrawn = true
			s.update(host, func(n *name) { n.withdraw(s.reloads) })
		}
	}
	return withdrawn
}

// update changes a name while it holds mu, unless the name is forgotten. It then tells those who must know.
func (s *Schedule) update(host string, change func(*name)) {
	var before, after name
	s.mu.Lock()
	if n := s.Names[host]; n != nil {
		before = *n
		change(n)
		after = *n
	}
	s.mu.Unlock()
	if before.State != after.State || len(before.Answers) != len(after.Answers) {
		wakeup.Send(s.unsaved)
	}
	if (before.State == waiting) != (after.State == waiting) {
		s.cfg.Changed()
	}
}

// NotIssued returns the names that have long lacked a certificate or its renewal, the home's first.
func (s *Schedule) NotIssued() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	names := map[bool][]string{}
	for _, host := range s.listed {
		if host.Open && s.Names[host.Name].failing {
			names[host.AtHome] = append(names[host.AtHome], host.Name)
		}
	}
	return append(names[true], names[false]...)
}

// save keeps Config.File up to date until ctx ends.
func (s *Schedule) save(ctx context.Context) {
	file := statefile.File{Path: s.cfg.File, Report: func(err error) {
		if err != nil {
			s.cfg.Logger.Warn("cannot save the schedule of certificate orders", "path", s.cfg.File, "err", err)
		}
	}}
	saver := statefile.Saver{File: file, Wake: s.unsaved, Content: func(bool) []byte {
		s.mu.Lock()
		defer s.mu.Unlock()
		data, _ := json.Marshal(s.saved) // it has only plain values
		return data
	}}
	if file.Path != "" {
		_ = saver.Run(ctx) // it returns nil
	}
}
