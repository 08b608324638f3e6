package xds

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/progress"
)

const (
	waitAlarmAfter = 10 * time.Second // without the first list of clusters
	maxClientText  = 300              // bytes of a client's name or reason that are told

	// pausePerName is the time between two responses with endpoints, for each cluster that a
	// client follows. It repeats all their names in each acknowledgement, so with 1,000 clusters
	// a response for every change would keep both sides busy. A change after a pause goes out
	// at once.
	pausePerName = 50 * time.Microsecond
)

type stream = grpc.BidiStreamingServer[discoveryv3.DiscoveryRequest, discoveryv3.DiscoveryResponse]

// client is one stream.
type client struct {
	// Set by serve, then constant.
	server       *Server
	stream       stream
	standardType string
	trusted      bool // it has called the socket for Envoy, so it gets the settings of routes

	isLibrary atomic.Bool // it is a gRPC library, not a proxy

	alarms atomic.Pointer[alarm.Findings]
	done   progress.Mark        // how far it has replied to the changes of the catalog
	silent atomic.Bool          // Alive has waited in vain, and no reply has come since
	apps   [len(types)]sync.Map // for each type, the set of apps of which it has resources

	// Owned by run.
	name          string // the id of its node
	checks        bool   // it counts among Config.Checkers
	subscriptions map[string]*subscription
	routes        *rollout         // nil unless it gets routes
	waitsFor      error            // why it has no list of clusters; nil if it has one or wants none
	overdue       bool             // waitAlarmAfter is over
	paused        <-chan time.Time // no endpoints are sent until it fires; nil if they may be
}

func (c *client) run(ctx context.Context) error {
	defer func() {
		for _, sub := range c.subscriptions {
			sub.setNames(nil, c.server.cfg.Catalog)
		}
	}()
	requests, failed := make(chan *discoveryv3.DiscoveryRequest), make(chan error, 1)
	go func() { failed <- c.receive(ctx, requests) }() // only the return of run can end a Recv
	overdue := time.NewTimer(waitAlarmAfter)
	defer overdue.Stop()
	var cursor catalog.Cursor
	for {
		changed := c.server.cfg.Catalog.Changed()
		cursor = c.markChanges(cursor)
		if err := c.respond(cursor); err != nil {
			return err
		}
		c.updateAlarms()
		c.markDone(cursor)
		if !c.checks && len(c.subscriptions) > 0 { // any sooner, a check would find that it loads no app
			c.checks = true
			c.server.cfg.Checkers.Add(1)
		}
		filesChanged, retry := c.routes.wakeups()
		select {
		case req := <-requests:
			if err := c.handle(req); err != nil {
				return err
			}
			c.markDone(cursor) // now, as the next response may follow at once
		case <-changed:
		case <-filesChanged:
		case <-retry:
			c.routes.stale = true
		case <-c.paused:
			c.paused = nil
		case <-overdue.C:
			if c.overdue = true; c.waitsFor != nil {
				c.server.cfg.Logger.Warn("the list of clusters for an xDS client is not complete yet", "client", c.name, "err", c.waitsFor)
			}
		case err := <-failed:
			return err
		}
	}
}

func (c *client) receive(ctx context.Context, requests chan<- *discoveryv3.DiscoveryRequest) error {
	for {
		req, err := c.stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		select {
		case requests <- req:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// markChanges tells the subscriptions which apps have changed since a cursor.
func (c *client) markChanges(since catalog.Cursor) catalog.Cursor {
	apps, all, next := c.server.cfg.Catalog.ChangedApps(since)
	for _, sub := range c.subscriptions {
		if all {
			sub.markAll(c.server.cfg)
		}
		for _, app := range apps {
			sub.mark(app, c.server.cfg)
		}
	}
	if c.routes != nil {
		c.routes.updatePrivate(apps, all)
	}
	return next
}

func (c *client) handle(req *discoveryv3.DiscoveryRequest) error {
	if node := req.GetNode(); node != nil && len(c.subscriptions) == 0 {
		c.name = shorten(node.GetId())
		c.isLibrary.Store(strings.HasPrefix(strings.ToLower(node.GetUserAgentName()), "grpc"))
	}
	url := cmp.Or(req.GetTypeUrl(), c.standardType)
	if c.routes == nil && c.server.directories != nil && !c.isLibrary.Load() && (url == clusterType || url == routeType) {
		c.routes = newRollout(c)
	}
	if url == routeType && c.routes != nil && c.routes.handle(req) {
		c.silent.Store(false)
	}
	i := slices.IndexFunc(types[:], func(t resourceType) bool { return t.url == url })
	if i < 0 {
		return nil // the protocol has no refusal of a type: it stays without a response
	}
	sub := c.subscriptions[url]
	if sub == nil {
		sub = newSubscription(types[i], &c.apps[i], req.GetVersionInfo() != "")
		c.subscriptions[url] = sub
	}
	if err := sub.request(req.GetResourceNames(), c.server.cfg); err != nil {
		return status.Error(codes.ResourceExhausted, err.Error())
	}
	switch {
	case sub.nonce == "" || req.GetResponseNonce() != sub.nonce: // no reply to the last response
		return nil
	case req.GetErrorDetail() == nil:
		sub.ack()
	default:
		c.server.metrics.nacks.WithLabelValues(sub.plural).Inc()
		before := len(sub.refused)
		if sub.nack(shorten(req.GetErrorDetail().GetMessage())); len(sub.refused) > before {
			c.server.cfg.Logger.Error("xDS client rejected a response", "client", c.name, "type", sub.plural, "names", sub.refusedNames(), "err", sub.reason)
		}
	}
	c.silent.Store(false)
	return nil
}

// respond sends what the client lacks, for each type whose last response has its reply.
// The changes up to the cursor are marked.
func (c *client) respond(cursor catalog.Cursor) error {
	if c.routes == nil {
		return c.respondByApp(cursor)
	}
	for {
		c.routes.begin(cursor)
		if err := c.respondByApp(cursor); err != nil {
			return err
		}
		if ended, err := c.routes.advance(); !ended {
			return err
		}
	}
}

// respondByApp is respond for the types whose resources belong to apps.
func (c *client) respondByApp(cursor catalog.Cursor) error {
	for _, t := range types {
		sub := c.subscriptions[t.url]
		if sub == nil || sub.nonce != "" || t.url == endpointType && c.paused != nil {
			continue
		}
		sub.sent = cursor
		if t.url == clusterType {
			c.waitsFor = c.prepareFirstList(sub)
		}
		if err := sub.update(c.resources); err != nil {
			return status.Errorf(codes.Internal, "encode %s: %v", t.plural, err)
		}
		if t.url == clusterType && c.withholds(sub) {
			continue
		}
		resp := sub.response()
		if resp == nil {
			continue
		}
		c.server.metrics.responses.WithLabelValues(t.plural).Inc()
		if err := c.stream.Send(resp); err != nil {
			return err
		}
		if t.url == endpointType && len(sub.oneByOne) == 0 {
			c.paused = time.After(time.Duration(len(sub.wanted)) * pausePerName)
		}
		if endpoints := c.subscriptions[endpointType]; t.url == clusterType && endpoints != nil {
			endpoints.resend(sub.lastNames) // Envoy uses a changed cluster only once its endpoints come again
		}
	}
	return nil
}

// prepareFirstList returns why the first list of all clusters would be incomplete. Otherwise it marks
// all apps, because the change that completed the list may have come after markChanges.
func (c *client) prepareFirstList(clusters *subscription) error {
	cfg := c.server.cfg
	if !clusters.wildcard || clusters.responses > 0 {
		return nil
	}
	if c.routes != nil {
		if c.routes.waitsFor != nil {
			return c.routes.waitsFor
		}
		clusters.dirty[noApp] = struct{}{}
		for app := range c.routes.next.clusters {
			clusters.dirty[app] = struct{}{}
		}
	} else if len(cfg.Apps) == 0 && len(clusters.wanted) == 0 {
		return errors.New(`the key 'apps' is empty: name the apps for this proxy, or "*" for all`)
	}
	if err := backend.Ready(cfg.Catalog, clusters.hadVersion && !cfg.Partial, cfg.Apps...); err != nil {
		return err
	}
	clusters.markAll(cfg)
	return nil
}

// withholds reports whether the first list of all clusters has to wait. A proxy without
// clusters has nothing to lose, and gets the known ones at once.
func (c *client) withholds(clusters *subscription) bool {
	if !clusters.hadVersion && len(clusters.resources) > 0 && (c.routes == nil || c.routes.waitsFor == nil) {
		c.waitsFor = nil
	}
	return c.waitsFor != nil
}

func (c *client) updateAlarms() {
	var alarms alarm.Findings
	name := strconv.Quote(c.name)
	for _, t := range types {
		if sub := c.subscriptions[t.url]; sub != nil && len(sub.refused) > 0 {
			alarms.Raise(alarm.XDSRefused, alarm.Args{"client": name, "resources": t.plural, "names": sub.refusedNames(), "detail": sub.reason})
		}
	}
	if c.routes != nil && len(c.routes.rds.hashes) > 0 {
		alarms = append(alarms, c.routes.alarms...)
		if err := c.routes.refusal; err != nil {
			alarms.Raise(alarm.XDSRefused, alarm.Args{"client": name, "resources": routesPlural, "names": "this edge", "detail": err.Error()})
		}
	}
	if c.waitsFor != nil && c.overdue {
		cause := alarm.XDSNoClusters
		if wait, ok := errors.AsType[*backend.WaitError](c.waitsFor); ok && wait.Partial {
			cause = alarm.XDSWaits
		}
		alarms.Raise(cause, alarm.Args{"client": name, "detail": c.waitsFor.Error()})
	}
	c.alarms.Store(&alarms)
}

func (s *subscription) refusedNames() string {
	return alarm.JoinNames(slices.Sorted(maps.Keys(s.refused)))
}

func shorten(text string) string {
	return strings.Join(strings.Fields(strings.ToValidUTF8(text[:min(len(text), maxClientText)], "")), " ")
}
