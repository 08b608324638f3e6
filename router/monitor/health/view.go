package health

import (
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/requestcount"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// View is the fleet after one round. Nothing changes it later.
type View struct {
	At        time.Time
	Router    *routerv1.StatusResponse // of the router whose list of regions counts; nil if none answers
	Processes []Process                // by role and region, and then by name
	Regions   []Region                 // by name
	Troubles  []alarm.Alarm            // as alarm.Find returns them
	Warnings  []alarm.Alarm            // as alarm.Warner finds them
	Requests  []requestcount.App       // at the edges of all routers that answer
	Joins     []Join                   // of the last day, the oldest first; empty if no global node answers

	HasMembers bool // a global node has listed the issuer's members in this round
}

// Judge compares the roster with what the last round has found. starved says that this process has
// hardly run lately.
func (c *Collector) Judge(starved bool) *View {
	var only map[string]int
	if c.cfg.OnlyApps != nil && c.missesRegion() {
		only = c.cfg.OnlyApps()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	v := &View{At: c.cfg.Now(), Router: c.directory}
	f := alarm.Fleet{Now: v.At, Observer: c.cfg.Observer, Starved: starved}
	c.applyHosts(v.At)
	v.HasMembers = c.hosts != nil
	v.Joins = c.recentJoins(v.At)
	c.expire(v.At)
	for _, name := range slices.Sorted(maps.Keys(c.regions)) {
		r := c.regions[name]
		c.finish(r, v.At)
		r.OnlyApps = only[name]
		v.Regions, f.Regions = append(v.Regions, *r), append(f.Regions, r.Region)
	}
	running := c.instances.addresses(v.At)
	for _, p := range c.sorted(func(*Process) bool { return true }) {
		if p.Quiet = 0; !p.Answers {
			p.Quiet = max(0, v.At.Sub(p.answeredAt))
		}
		p.RunsAt = running[p.key()]
		p.wasHeard = p.Heard()
		if p.self {
			f.Observer = p.Process
		}
		v.Processes = append(v.Processes, *p)
		if !p.IsJoining() {
			f.Processes = append(f.Processes, p.Process)
		}
	}
	v.Requests = requestsOf(v.Processes)
	f.Requests = v.Requests
	c.alarms = alarm.Find(f, c.alarms)
	v.Troubles = c.alarms
	v.Warnings = c.warner.Find(f)
	return v
}

// missesRegion reports whether a region has not answered in this round.
func (c *Collector) missesRegion() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range c.regions {
		if !r.this.part.State.Covered() {
			return true
		}
	}
	return false
}
