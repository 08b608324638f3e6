package edge

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/template"
)

const (
	lookEvery   = 500 * time.Millisecond // between two looks at the facts, and at the proxy
	reportEvery = 10 * time.Second       // while only measured numbers change
	maxAlarms   = 16                     // in a report; routers keep no more
)

// report keeps the router informed until ctx ends.
func (e *Edge) report(ctx context.Context) error {
	var sent catalog.Report
	var sentAt time.Time
	return repeat(ctx, lookEvery, func() {
		if r := e.currentReport(); time.Since(sentAt) >= reportEvery || hasNews(sent, r) {
			e.catalog.SetReport(r)
			sent, sentAt = r, time.Now()
		}
	})
}

// repeat calls do at once, and then at each beat of a period. It returns nil when ctx ends.
func repeat(ctx context.Context, period time.Duration, do func()) error {
	do()
	for backoff.Wait(ctx, beat.Until(period)) == nil {
		do()
	}
	return nil
}

func (e *Edge) currentReport() catalog.Report {
	raised := slices.DeleteFunc(e.alarms(), func(a alarm.Finding) bool {
		return a.Cause == alarm.EdgeHasNoRouter // it is over once a router gets the report
	})
	r := catalog.Report{
		Version: e.cfg.Version, NotReady: e.Ready() != nil, CertificateEnds: e.cfg.Identity.NotAfter(), ServesAllApps: e.servesAllApps(),
		Permanent: !e.cfg.ShortLived, MapAge: max(e.catalogAge(), e.lag.age()), Metrics: e.scrapeAddress(), Facts: e.facts.Facts(raised[:min(len(raised), maxAlarms)]),
	}
	r.Facts.Warnings = slices.Concat(e.drainWarning(), e.routeWarnings(), e.gate.Warnings(), e.https.Result().Warnings, e.templates.Warnings(time.Now())).Proto()
	r.Facts.RouteSettings = e.routeSettings()
	for _, a := range alarm.FindingsOf(r.Facts) {
		r.Alarms = append(r.Alarms, catalog.Alarm{Kind: string(a.Kind), Text: a.Text})
	}
	return r
}

// drainWarning confirms a drain, once the proxy has loaded it.
func (e *Edge) drainWarning() (out alarm.Findings) {
	if e.templates.Drained() {
		out.Raise(alarm.EdgeDrained, alarm.Args{"edge": e.cfg.Identity.ID().Name})
	}
	return out
}

// hasNews reports whether two reports differ in more than numbers that change all the time: the
// clock, the free space, the time of an fsync and the age of an old map. Such a number is news
// when it raises or ends an alarm.
func hasNews(before, now catalog.Report) bool {
	steady := func(r catalog.Report) proto.Message {
		f := proto.CloneOf(r.Facts)
		if f != nil {
			f.ClockUnixMs = 0
		}
		if d := f.GetDisk(); d != nil {
			d.FreeBytes, d.FsyncMs = nil, 0
		}
		return f
	}
	return before.NotReady != now.NotReady || before.ServesAllApps != now.ServesAllApps || (before.MapAge == 0) != (now.MapAge == 0) ||
		!slices.EqualFunc(before.Alarms, now.Alarms, func(a, b catalog.Alarm) bool { return a.Kind == b.Kind }) ||
		!proto.Equal(steady(before), steady(now))
}

// catalogAge returns how long no router has answered.
func (e *Edge) catalogAge() time.Duration {
	noApp, _ := e.catalog.Lookup("") // its age is that of the catalog
	return noApp.Age
}

// proxyLag measures how long the proxy has not taken what the catalog shows. Safe for
// concurrent use.
type proxyLag struct {
	since atomic.Pointer[time.Time] // start of the first check that has not succeeded; nil if the last one has
}

// run calls taken again and again until ctx ends. taken returns nil once the proxy has taken
// all changes so far.
func (l *proxyLag) run(ctx context.Context, taken func(context.Context) error) error {
	return repeat(ctx, lookEvery, func() {
		l.since.CompareAndSwap(nil, new(time.Now()))
		if taken(ctx) == nil {
			l.since.Store(nil)
		}
	})
}

// age returns zero during the time that an ordinary update may take.
func (l *proxyLag) age() time.Duration {
	if since := l.since.Load(); since != nil && time.Since(*since) > template.AliveWithin {
		return time.Since(*since)
	}
	return 0
}
