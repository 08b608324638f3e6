package contain

import (
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

// recordMessage records a message about the observed region. Messages without a region sum up
// all regions, so they may differ.
func (p *proxy) recordMessage(msg *routerv1.WatchResponse) {
	w := p.world
	switch {
	case fleet.Region(msg.GetRegion()) != observed:
	case p.correctsSummary(msg):
	case w.kind.marks:
		p.recordUnmarked(msg)
	default:
		w.noteMessage(atWatches, observed, p.name, "receives", msg)
	}
}

// correctsSummary reports whether a message rules out an app that is not watched in the observed
// region. A router sends that only if its summary of all regions could not rule the app out.
func (p *proxy) correctsSummary(msg *routerv1.WatchResponse) bool {
	app := msg.GetApp()
	pruned := msg.GetStatus() != nil && coverage.FromProto(msg.GetStatus().GetCoverage()).State == coverage.Pruned
	watched := p.watched[app]
	p.watched[app] = !pruned
	return app != "" && pruned && !watched
}

// recordUnmarked leaves out the mark "contested", which a foreign claim may change. A message that changes
// nothing else is left out whole.
func (p *proxy) recordUnmarked(msg *routerv1.WatchResponse) {
	msg = proto.CloneOf(msg)
	switch e := msg.GetEvent().(type) {
	case *routerv1.WatchResponse_Gone:
		delete(p.lastClaim, e.Gone.GetWorker()+"/"+e.Gone.GetId())
	case *routerv1.WatchResponse_Machine:
		key := e.Machine.GetWorker() + "/" + e.Machine.GetId()
		e.Machine.Contested = false
		repeated := proto.CloneOf(msg)
		repeated.WorkerPosition = nil // a message that only changes the mark has none
		if p.lastClaim[key] == encode(repeated) {
			return
		}
		p.lastClaim[key] = encode(repeated)
	}
	p.world.noteMessage(atWatches, observed, p.name, "receives", msg)
}

// endpoints returns the endpoints of an app in one region, in the order in which to try them.
func (p *proxy) endpoints(app string, region fleet.Region) (out []core.Endpoint) {
	if a := p.catalog[app]; a != nil {
		for _, e := range a.Endpoints {
			if fleet.Region(e.Region) == region {
				e.Contested = e.Contested && !p.world.kind.marks
				out = append(out, e)
			}
		}
	}
	return out
}

// recordApp records the parts of an app that have changed in the catalog.
func (p *proxy) recordApp(name string) {
	if text := textOf(p.endpoints(name, observed)); p.changes(name+"/observed", text) {
		p.world.note(atCatalogs, observed, p.name, "routes "+name+" to", text)
	}
	if text := fmt.Sprint(textOf(p.endpoints(name, faulted)), p.catalog[name] != nil && p.catalog[name].Covered); p.changes(name+"/faulted", text) {
		p.world.touch(atCatalogs, p.name, name, text)
	}
}

// changes reports whether a text differs from the last one with that key.
func (p *proxy) changes(key, text string) bool {
	was := p.shown[key]
	p.shown[key] = text
	return text != was
}

func textOf(endpoints []core.Endpoint) string {
	if len(endpoints) == 0 {
		return ""
	}
	return fmt.Sprint(endpoints)
}

// finish measures what the proxy has at the end of the run.
func (p *proxy) finish() {
	w := p.world
	if p.region == faulted || p.home != "" {
		return
	}
	marked := 0
	for _, name := range slices.Sorted(maps.Keys(p.catalog)) {
		app := p.catalog[name]
		if app == nil {
			continue
		}
		if len(p.endpoints(name, faulted)) > 0 && !app.StaleSince.IsZero() && w.Instant().Time().Sub(app.StaleSince) > coverage.MaxAge {
			w.count(catalogStale, 1)
		}
		for _, e := range app.Endpoints {
			if fleet.Region(e.Region) == observed && e.Contested {
				marked++
			}
		}
	}
	w.peak(contested, marked)
}
