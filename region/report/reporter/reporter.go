// Package reporter connects a report.Core with the region and with the global nodes. It
// reads the region through a View and keeps a Report stream to every known global
// node. Records are sent to one of them, the ingress. Every global node sends its own
// tokens and receives its own confirmations, so global nodes need not replicate
// confirmations.
//
// If a stream breaks, nothing is lost: the next session begins with the records that
// the global node holds, and the core sends the difference.
//
// A gateway that has joined with a token learns new addresses of global nodes while it runs. A
// change of that list closes no session: a removed address is just not dialed again. A revocation
// closes the connection immediately. A refused session raises an alarm only while no global node
// accepts one.
//
// This package is not a supported API: any release may change it.
package reporter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	"github.com/firebreak-dev/firebreak/region/report"
)

// View gives a reporter access to its region. Implementations must be safe for
// concurrent use.
type View interface {
	// Counts returns the number of current claims of every app that has any, and a
	// channel that is closed at the next change. The caller must not modify the map.
	Counts() (counts map[fleet.App]int, changed <-chan struct{})
	// Fit reports whether this node may speak for its region.
	Fit() bool
	// Candidates returns the live gateways that are ready, including this node if it is.
	Candidates() []fleet.Worker
	// Gateways returns up to 4 gateways of the region, live ones first.
	Gateways() []appreport.Gateway
	// PeerLocalities returns the locality of each other node that has a say in the region's.
	PeerLocalities() []string
	// Withheld returns the number of records that this node has received but does not
	// show.
	Withheld() uint64
	// WaitCaughtUp returns once this node has received everything that the live nodes
	// had received at the time of the call, and Counts reflects it.
	WaitCaughtUp(ctx context.Context) error
}

// Config configures a Reporter.
type Config struct {
	Fleet      string
	Region     fleet.Region
	Node       fleet.Worker
	Address    string // host:port of this node's gRPC
	Locality   string // of this node; empty for none
	Generation appreport.Generation
	Boot       func() uint64 // the current boot of this node, which rises when it returns from an eviction; nil means zero
	SchemaHash uint64
	Globals    []string                                    // host:port of each global node's gRPC; required without LearnedGlobals
	Dial       func(addr string) (*grpc.ClientConn, error) // required
	View       View                                        // required
	Alone      func() bool                                 // value of report.Members.Alone; nil means never
	Newcomer   func() bool                                 // value of report.Members.Newcomer; nil means never
	Evicted    func(fleet.Worker, uint64) bool             // whether that boot of another node was evicted; must not block; nil means never
	Knows      func(fleet.Worker) bool                     // whether this node has received writes of a node; must not block; nil means never
	Freeze     func() bool                                 // if it returns true, nothing is sent; nil means never
	Seed       int64                                       // for the random pauses between connection attempts
	Progress   func()                                      // called regularly while the loop makes progress, for the watchdog; may be nil
	Logger     *slog.Logger                                // nil discards
	Metrics    prometheus.Registerer                       // nil leaves metrics unregistered

	// LearnedGlobals may change while the reporter runs. It replaces Globals, unless it is nil.
	LearnedGlobals network.Addresses
}

func (c Config) validate() error {
	var errs []error
	errs = append(errs, fleet.CheckFleet(c.Fleet), c.Region.Check(), c.Node.Check())
	if c.Locality != "" {
		errs = append(errs, fleet.CheckLocality(c.Locality))
	}
	if c.Generation.Number == 0 {
		errs = append(errs, errors.New("generation is missing"))
	}
	if len(c.Globals) == 0 && c.LearnedGlobals == nil {
		errs = append(errs, errors.New("no global nodes are configured"))
	}
	if c.Dial == nil || c.View == nil {
		errs = append(errs, errors.New("the fields Dial and View are required"))
	}
	return errors.Join(errs...)
}

func (c Config) withDefaults() Config {
	c.LearnedGlobals = c.LearnedGlobals.Or(c.Globals)
	if c.Alone == nil {
		c.Alone = func() bool { return false }
	}
	if c.Newcomer == nil {
		c.Newcomer = func() bool { return false }
	}
	if c.Boot == nil {
		c.Boot = func() uint64 { return 0 }
	}
	if c.Evicted == nil {
		c.Evicted = func(fleet.Worker, uint64) bool { return false }
	}
	if c.Knows == nil {
		c.Knows = func(fleet.Worker) bool { return false }
	}
	if c.Freeze == nil {
		c.Freeze = func() bool { return false }
	}
	if c.Progress == nil {
		c.Progress = func() {}
	}
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	return c
}

// Reporter reports for its region while this node is the region's reporter, and is on
// standby otherwise. Safe for concurrent use.
type Reporter struct {
	// Set by New, then constant.
	cfg            Config
	metrics        *metrics
	start          time.Time
	events         chan event // from sessions to the loop
	caughtUpTokens chan []token
	wake           chan struct{} // capacity 1; tokens have arrived

	// Written by the loop.
	active      atomic.Bool
	runsAllApps atomic.Bool
	confirms    atomic.Bool // this node answers tokens
	refusal     atomic.Pointer[report.Refused]
	braked      atomic.Int64 // withdrawals that the brake of the global nodes holds back

	// Written by the sessions.
	admitted       atomic.Int64                  // open sessions in which the global node has sent a message
	sessionRefusal atomic.Pointer[status.Status] // why global nodes refuse sessions; nil once one is admitted

	mu     sync.Mutex // guards tokens
	tokens []token
}

// eventQueue is the number of events that may wait while the loop reads the region. If
// the queue is full, sessions stop receiving.
const eventQueue = 64

// New returns a Reporter. Call Run to start it.
func New(cfg Config) (*Reporter, error) {
	if err := cfg.validate(); err != nil {
		return nil, fmt.Errorf("reporter config: %w", err)
	}
	cfg = cfg.withDefaults()
	return &Reporter{
		cfg: cfg, metrics: newMetrics(cfg.Metrics), start: time.Now(),
		events: make(chan event, eventQueue), caughtUpTokens: make(chan []token), wake: make(chan struct{}, 1),
	}, nil
}

// Active reports whether this node is the region's reporter.
func (r *Reporter) Active() bool { return r.active.Load() }

// RunsAllApps returns the last result of [report.Core.RunsAllApps].
func (r *Reporter) RunsAllApps() bool { return r.runsAllApps.Load() }

// Alarms returns the reasons why the region's reports do not reach the global nodes.
func (r *Reporter) Alarms() (out alarm.Findings) {
	region := string(r.cfg.Region)
	session, last := r.sessionRefusal.Load(), r.refusal.Load()
	switch {
	case session != nil && slices.ContainsFunc(session.Details(), saysNotListed):
		out.Raise(alarm.ReportsNotListed, alarm.Args{"region": region, "generation": r.cfg.Generation.String()})
	case session != nil:
		out.Raise(alarm.ReportsRefused, alarm.Args{"region": region, "detail": session.Message()})
	case last == nil || last.Reason == "":
	case last.Code == report.BadRecord && last.App != "":
		out.Raise(alarm.AppReportRefused, alarm.Args{"region": region, "app": string(last.App), "detail": last.Reason})
	default:
		out.Raise(alarm.ReportsRefused, alarm.Args{"region": region, "detail": last.Reason})
	}
	if n := r.braked.Load(); n > 0 {
		out.Raise(alarm.WithdrawalsHeld, alarm.Args{"region": region, "count": strconv.FormatInt(n, 10)})
	}
	return out
}

// saysNotListed reports whether a detail of a refusal says that the region is not in the list
// of regions.
func saysNotListed(detail any) bool {
	a, ok := detail.(*clusterv1.Alarm)
	return ok && alarm.Cause(a.GetCause()) == alarm.RegionNotListed
}

// Run reports until ctx ends.
func (r *Reporter) Run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return r.loop(ctx) })
	group.Go(func() error { return r.answerTokens(ctx) })
	return group.Wait()
}

// now returns the current time for the core.
func (r *Reporter) now() instant.Instant {
	return instant.Of(time.Now(), time.Since(r.start))
}
