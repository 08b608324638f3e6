package requestcount

import (
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

const (
	// MaxSent limits the entries in one message of a proxy.
	MaxSent = 500

	maxCount = 1 << 40 // of one entry, so that no sum overflows
)

// AddProto adds counts that another process has sent. It skips an entry with an invalid app or region, and
// cuts the rest to size.
func (t Table) AddProto(all []*routerv1.RequestCount) {
	for _, c := range all {
		validApp := c.GetApp() == "" || fleet.App(c.GetApp()).Check() == nil
		if !validApp || fleet.Region(c.GetRegion()).Check() != nil || c.GetRequests() == 0 {
			continue
		}
		var w Windows
		w.Requests = min(c.GetRequests(), maxCount)
		w.Errors = min(c.GetErrors(), w.Requests)
		w.Recent.Requests = min(c.GetRecentRequests(), w.Requests)
		w.Recent.Errors = min(c.GetRecentErrors(), w.Recent.Requests, w.Errors)
		t.Add(Key{c.GetApp(), Origin{c.GetRegion(), c.GetForeign()}}, trait.ReleaseOf(c.GetRelease(), ""), w)
	}
}

// Proto returns one entry for each release, in the order of the apps.
func Proto(apps []App) (out []*routerv1.RequestCount) {
	for _, a := range apps {
		for _, r := range a.Releases {
			out = append(out, &routerv1.RequestCount{
				App: a.App, Region: a.Region, Foreign: a.Foreign, Release: r.Name,
				Requests: r.Requests, Errors: r.Errors, RecentRequests: r.Recent.Requests, RecentErrors: r.Recent.Errors,
			})
		}
	}
	return out
}

// ProtoWithin is like Proto, but stays within so many bytes. Each Origin gets an equal share of them.
func ProtoWithin(apps []App, bytes int) (out []*routerv1.RequestCount) {
	used := map[Origin]int{}
	for _, a := range apps {
		used[a.Origin] = 0
	}
	for _, a := range apps {
		entries := Proto([]App{a})
		used[a.Origin] += proto.Size(&routerv1.RequestCounts{Counts: entries})
		if used[a.Origin] <= bytes/len(used) {
			out = append(out, entries...)
		}
	}
	return out
}
