package xds

import (
	"errors"
	"slices"
	"time"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/internal/envoyroute"
)

// rollout takes one client from one plan to the next, so that no route names a cluster that it lacks:
//
//  1. The client gets the new clusters, and their endpoints.
//  2. It tries each new settings file.
//  3. It gets the routes.
//  4. Once it has accepted them, it loses the clusters that only the old routes had.
//
// Further changes wait for the end of these steps, except those of endpoints. Not safe for concurrent use.
type rollout struct {
	server        *Server
	subscriptions map[string]*subscription // the client's
	trusted       bool                     // as for the client
	rds           rds

	private map[string]backend.Pool // by app; nil before the first plan
	stale   bool                    // a new plan is needed, even for the same table and files
	retry   <-chan time.Time        // nil unless something was refused

	accepted, next *plan          // never nil
	sending        bool           // next is on its way
	cursor         catalog.Cursor // next has the changes up to here
	replied        catalog.Cursor // the client has replied to the changes up to here

	hasOldRoutes bool // the client still uses the routes of an earlier stream

	waitsFor error // why there is no first plan
	refusal  error // why the client has not accepted the last routes
	alarms   alarm.Findings
}

func newRollout(c *client) *rollout {
	return &rollout{
		server: c.server, subscriptions: c.subscriptions, trusted: c.trusted, accepted: &plan{}, next: &plan{},
		rds: rds{stream: c.stream, counter: c.server.metrics.responses.WithLabelValues(routesPlural)},
	}
}

// clusters returns the names of an app's clusters for routes. A nil rollout has none.
func (r *rollout) clusters(app string) []string {
	if r == nil {
		return nil
	}
	return slices.Compact(slices.Concat(r.accepted.clusters[app], r.next.clusters[app]))
}

// wakeups returns the channels on which a new plan may become due. Both are nil for a nil rollout.
func (r *rollout) wakeups() (files <-chan struct{}, retry <-chan time.Time) {
	if r == nil || r.sending || r.next.files == nil {
		return nil, nil
	}
	return r.next.files.replaced, r.retry
}

// updatePrivate notes that some apps have changed, or all.
func (r *rollout) updatePrivate(apps []string, all bool) {
	cfg := r.server.cfg
	if r.private == nil || cfg.Proxy.Private == "" {
		return
	}
	if all {
		clear(r.private)
		r.stale = true
		apps = cfg.Catalog.Apps()
	}
	for _, app := range apps {
		view, _ := cfg.Catalog.Lookup(app)
		pool, ok := backend.PrivateApp(app, view)
		r.stale = r.stale || pool != r.private[app]
		r.private[app] = pool
		if !ok {
			delete(r.private, app)
		}
	}
}

// begin starts a new plan if one is due, and none is on its way.
func (r *rollout) begin(cursor catalog.Cursor) {
	if r.sending || !r.isReady() {
		return
	}
	table := backend.Routes(r.server.cfg.Catalog)
	files := r.server.directories.last.Load()
	if !r.stale && table == r.next.table && files == r.next.files {
		r.replied = cursor
		return
	}
	passed := r.next.settings
	if r.refusal != nil {
		passed = nil // a file to which settings refer may have gone
	}
	next := newPlan(table, files, r.private, passed)
	if !r.trusted {
		next.withholdSettings()
	}
	if r.hasOldRoutes {
		next.addClustersWithoutHosts()
	}
	r.replace(&r.next, next)
	r.stale = false
	r.sending = true
	r.cursor = cursor
}

// isReady reports whether the catalog knows enough. A proxy that has routes from before would drop the
// missing ones, so it waits for all regions.
func (r *rollout) isReady() bool {
	if r.private != nil {
		return true
	}
	cfg := r.server.cfg
	clusters := r.subscriptions[clusterType]
	hadVersion := r.rds.hadVersion || clusters != nil && clusters.hadVersion
	r.waitsFor = backend.Ready(cfg.Catalog, hadVersion && !cfg.Partial, catalog.AllApps)
	if hadVersion && r.awaitsSocket() {
		r.waitsFor = errNeedsSocket
	}
	if r.waitsFor == nil {
		r.hasOldRoutes = hadVersion
		r.private = map[string]backend.Pool{}
		r.updatePrivate(nil, true)
	}
	return r.waitsFor == nil
}

// awaitsSocket reports whether the client may be the edge's own Envoy, which has yet to move to the socket. It is
// better off with the routes that it has than with new ones, in which those with settings would be closed.
func (r *rollout) awaitsSocket() bool {
	files, _ := r.server.directories.last.Load().settings.Names()
	return !r.server.socketUsed.Load() && len(files) > 0
}

// replace sets r.accepted or r.next, and marks the apps whose clusters change by that.
func (r *rollout) replace(field **plan, after *plan) {
	before := *field
	*field = after
	for _, p := range []*plan{before, after} {
		for app := range p.clusters {
			if slices.Equal(before.clusters[app], after.clusters[app]) {
				continue
			}
			for _, sub := range r.subscriptions {
				sub.dirty[app] = struct{}{}
			}
		}
	}
}

// advance does the next of the steps 2 to 4, if it is due. It reports whether the plan has ended.
func (r *rollout) advance() (ended bool, err error) {
	if !r.sending || r.rds.nonce != "" || !r.hasClusters() {
		return false, nil
	}
	if len(r.next.untried) > 0 && r.rds.wants(envoyroute.Trial) {
		return false, r.rds.sendTrial(envoyroute.TrialOf(r.next.untried[0].settings))
	}
	if sent, err := r.rds.sendChanged(r.configuration); sent || err != nil {
		return false, err
	}
	r.end(nil)
	return true, nil
}

// hasClusters reports whether the client was sent the new clusters of the plan with their endpoints, or
// whether waiting for that is useless. Envoy handles responses in their order.
func (r *rollout) hasClusters() bool {
	clusters := r.subscriptions[clusterType]
	if clusters == nil || !clusters.wildcard || len(clusters.refused) > 0 || len(r.rds.hashes) == 0 {
		return true
	}
	endpoints := r.subscriptions[endpointType]
	for app, names := range r.next.clusters {
		for _, name := range names {
			if endpoints == nil || !clusters.hasSent(app, name) || !endpoints.hasSent(app, name) {
				return false
			}
		}
	}
	return true
}

func (r *rollout) configuration(name string) proto.Message {
	switch name {
	case envoyroute.PublicInner:
		return envoyroute.PublicRoutes(r.next.publicSites(r.server.cfg.Proxy.HTTPS), r.server.cfg.Proxy.Idle())
	case envoyroute.PrivateInner:
		return envoyroute.PrivateRoutes(r.next.private, r.server.cfg.Proxy.Idle())
	case envoyroute.Trial:
		return envoyroute.TrialOf(nil)
	}
	return envoyroute.Outer(name, r.server.cfg.Proxy)
}

// handle takes a request for route configurations. It reports whether that replies to the last response.
func (r *rollout) handle(req *discoveryv3.DiscoveryRequest) bool {
	if r.rds.setNames(req) {
		r.stale = true
	}
	if r.rds.nonce == "" || req.GetResponseNonce() != r.rds.nonce {
		return false
	}
	r.rds.nonce = ""
	var refusal error
	if detail := req.GetErrorDetail(); detail != nil {
		refusal = errors.New(shorten(detail.GetMessage()))
	}
	if r.rds.isTrial {
		r.next.untried[0].err = refusal
		r.next.untried[0].passed = refusal == nil
		r.next.untried = r.next.untried[1:]
		return true
	}
	if r.hasOldRoutes && refusal == nil {
		r.hasOldRoutes = false
		r.stale = true
	}
	r.end(refusal)
	return true
}

// end ends the plan. refusal is nil if the client has accepted its routes.
func (r *rollout) end(refusal error) {
	if refusal == nil {
		r.replace(&r.accepted, r.next)
	} else {
		r.server.metrics.nacks.WithLabelValues(routesPlural).Inc()
		r.rds.forget()
	}
	if refusal != nil && r.refusal == nil {
		r.server.cfg.Logger.Error("xDS client rejected a response", "type", routesPlural, "err", refusal)
		r.stale = true // find the settings that have broken
	}
	r.sending = false
	r.replied = r.cursor
	r.refusal = refusal
	r.alarms = r.next.alarms()
	r.retry = nil
	if refusal != nil || len(r.alarms) > 0 {
		r.retry = time.After(patience.Reoffer)
	}
}
