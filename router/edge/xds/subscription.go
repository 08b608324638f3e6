package xds

import (
	"maps"
	"slices"
	"strconv"
	"sync"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"github.com/zeebo/xxh3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/internal/envoyroute"
)

// subscription is what a client wants and has of one type of resource. Not safe for
// concurrent use.
type subscription struct {
	resourceType
	hadVersion bool // the client has resources from an earlier stream

	wildcard bool               // it wants all resources
	wanted   map[string]*wanted // by app; nil before the first request
	named    uint64             // hash of the names in its last request
	warned   bool               // an invalid name was logged

	dirty     map[string]struct{}            // apps whose resources may have changed
	resources map[string]map[string]resource // by app and name, as the client has or gets them
	apps      *sync.Map                      // the keys of resources, for other goroutines
	unsent    map[string]*anypb.Any          // by name; nil for one that is gone

	sent    catalog.Cursor // the responses so far have the changes up to here
	replied catalog.Cursor // the client has replied to the changes up to here

	responses int
	nonce     string   // of the last response; empty once the client has replied
	lastNames []string // names that this response changed
	refused   map[string]struct{}
	reason    string   // of the last refusal
	oneByOne  []string // names of a refused response that are still to be sent alone
}

// wanted has the resources of one app that a client has named.
type wanted struct {
	names   []string
	release func() // nil if the app is not held
}

type resource struct {
	hash uint64
	body *anypb.Any // nil unless every response has all resources
}

func newSubscription(t resourceType, apps *sync.Map, hadVersion bool) *subscription {
	return &subscription{
		resourceType: t, apps: apps, hadVersion: hadVersion, dirty: map[string]struct{}{}, resources: map[string]map[string]resource{},
		unsent: map[string]*anypb.Any{}, refused: map[string]struct{}{},
	}
}

func isInvalid(name string) bool {
	app, _, _ := backend.SplitName(name)
	return name != "*" && fleet.App(app).Check() != nil
}

// request takes the names of a request. No names mean all resources, until the client has
// named one.
func (s *subscription) request(names []string, cfg Config) error {
	var hash uint64 // a sum, as the order of names changes between requests
	for _, name := range names {
		hash += xxh3.HashString(name)
	}
	first := s.wanted == nil
	if !first && hash == s.named {
		return nil
	}
	if i := slices.IndexFunc(names, isInvalid); i >= 0 && !s.warned {
		s.warned = true
		cfg.Logger.Warn("xDS client requested an invalid resource name: want APP or APP/SERVICE, in lower case, "+
			"where APP may also be APP+TAG", "type", s.plural, "name", shorten(names[i]))
	}
	was := s.wildcard
	s.named, s.wildcard = hash, s.whole && (first && len(names) == 0 || slices.Contains(names, "*"))
	if s.wildcard != was {
		s.markAll(cfg)
	}
	return s.setNames(names, cfg.Catalog)
}

// setNames holds the apps of the names in the catalog, and releases all others. Names that no
// app can have are left out.
func (s *subscription) setNames(names []string, c *catalog.Client) (err error) {
	before := s.wanted
	s.wanted = map[string]*wanted{}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		app, _, _ := backend.SplitName(name)
		if s.wanted[app] == nil && fleet.App(app).Check() == nil && err == nil {
			s.wanted[app] = &wanted{}
		}
		w := s.wanted[app]
		if w == nil {
			continue
		}
		w.names = append(w.names, name)
		// A pool exists because the catalog has its app. Holding that would keep both for ever.
		if _, isPool := envoyroute.PoolOf(name); !isPool && w.release == nil && err == nil {
			w.release, err = c.Hold(app)
		}
	}
	for app, w := range s.wanted {
		if before[app] == nil || !slices.Equal(before[app].names, w.names) {
			s.dirty[app] = struct{}{}
		}
	}
	for app, w := range before {
		if w.release != nil {
			w.release()
		}
		for _, name := range w.names {
			if !s.wildcard && (s.wanted[app] == nil || !slices.Contains(s.wanted[app].names, name)) {
				s.forget(name)
			}
		}
	}
	return err
}

// forget drops a resource that the client has dropped. It is sent anew if the client names it
// again.
func (s *subscription) forget(name string) {
	app, _, _ := backend.SplitName(name)
	delete(s.resources[app], name)
	s.setResources(app, s.resources[app])
	delete(s.unsent, name)
	delete(s.refused, name)
	s.oneByOne = slices.DeleteFunc(s.oneByOne, func(other string) bool { return other == name })
}

func (s *subscription) setResources(app string, resources map[string]resource) {
	if len(resources) == 0 {
		delete(s.resources, app)
		s.apps.Delete(app)
		return
	}
	s.resources[app] = resources
	s.apps.LoadOrStore(app, nil)
}

// mark notes that an app has changed.
func (s *subscription) mark(app string, cfg Config) {
	view, _ := cfg.Catalog.Lookup(app)
	if s.wanted[app] != nil || s.resources[app] != nil || s.wildcard && cfg.Apps.Has(app, view) {
		s.dirty[app] = struct{}{}
	}
}

// markAll notes that any app may have changed.
func (s *subscription) markAll(cfg Config) {
	apps := slices.AppendSeq(slices.Collect(maps.Keys(s.wanted)), maps.Keys(s.resources))
	if s.wildcard {
		apps = append(apps, cfg.Apps.List(cfg.Catalog)...)
	}
	for _, app := range apps {
		s.dirty[app] = struct{}{}
	}
}

// resend makes the next response have these resources, if the client has them.
func (s *subscription) resend(names []string) {
	for _, name := range names {
		app, _, _ := backend.SplitName(name)
		if _, ok := s.resources[app][name]; ok {
			s.resources[app][name], s.dirty[app] = resource{}, struct{}{}
		}
	}
}

// hasSent reports whether a resource has gone out, and need not be repeated.
func (s *subscription) hasSent(app, name string) bool {
	_, unsent := s.unsent[name]
	return !unsent && s.resources[app][name].hash != 0
}

// update builds the resources of the apps that are marked, and notes those that have changed.
func (s *subscription) update(build func(*subscription, string) map[string]proto.Message) error {
	if len(s.oneByOne) > 0 {
		s.resend(s.oneByOne[:1])
	}
	for app := range s.dirty {
		delete(s.dirty, app)
		before, after := s.resources[app], map[string]resource{}
		for name, message := range build(s, app) {
			body := &anypb.Any{}
			if err := anypb.MarshalFrom(body, message, proto.MarshalOptions{Deterministic: true}); err != nil {
				return err
			}
			r := resource{hash: xxh3.Hash(body.GetValue())}
			if s.whole {
				r.body = body
			}
			if after[name] = r; r.hash != before[name].hash {
				s.unsent[name] = body
			}
		}
		for name := range before {
			if _, stays := after[name]; !stays && s.whole {
				s.unsent[name] = nil
			}
		}
		s.setResources(app, after)
	}
	return nil
}

// response returns the next response, or nil if the client lacks nothing.
func (s *subscription) response() *discoveryv3.DiscoveryResponse {
	s.lastNames = slices.Sorted(maps.Keys(s.unsent))
	if len(s.oneByOne) > 0 {
		if name := s.oneByOne[0]; s.unsent[name] != nil {
			s.lastNames = []string{name}
		}
		s.oneByOne = s.oneByOne[1:]
	}
	if len(s.lastNames) == 0 && (!s.whole || s.responses > 0) {
		return nil
	}
	s.responses++
	s.nonce = strconv.Itoa(s.responses)
	resp := &discoveryv3.DiscoveryResponse{TypeUrl: s.url, VersionInfo: s.nonce, Nonce: s.nonce}
	for _, name := range s.lastNames {
		if !s.whole {
			resp.Resources = append(resp.Resources, s.unsent[name])
		}
		delete(s.unsent, name)
	}
	if s.whole {
		for _, app := range slices.Sorted(maps.Keys(s.resources)) {
			for _, name := range slices.Sorted(maps.Keys(s.resources[app])) {
				resp.Resources = append(resp.Resources, s.resources[app][name].body)
			}
		}
	}
	return resp
}

// ack notes that the client has taken the last response.
func (s *subscription) ack() {
	s.nonce = ""
	if s.whole {
		clear(s.refused)
	}
	for _, name := range s.lastNames {
		delete(s.refused, name)
	}
}

// nack notes that the client has refused the last response. Its resources are not sent
// together again until they change.
func (s *subscription) nack(reason string) {
	s.nonce, s.reason = "", reason
	for _, name := range s.lastNames {
		s.refused[name] = struct{}{}
	}
	if !s.whole && len(s.lastNames) > 1 {
		s.oneByOne = append(s.oneByOne, s.lastNames...)
	}
}
