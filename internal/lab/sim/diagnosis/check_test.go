package diagnosis

import (
	"errors"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
)

// contactKinds say that a place is out of contact. One turns into another as things get worse.
var contactKinds = kinds(
	alarm.NodeSilent, alarm.EdgeSilent, alarm.NodeUnreachable, alarm.NodeDenied, alarm.Alone, alarm.Flapping, alarm.GlobalSilent,
	alarm.RegionSilent, alarm.RegionUnreported, alarm.RegionStale,
)

func (r *run) isQuiet() error {
	if len(r.view.Troubles) > 0 {
		return errors.New("nothing is wrong, but there are alarms")
	}
	return nil
}

func (r *run) has(place string, of []alarm.Kind) bool {
	return slices.ContainsFunc(r.view.Troubles, func(t alarm.Alarm) bool { return slices.Contains(of, t.Kind) && slices.Contains(t.Where, place) })
}

// isNamed reports whether every place of a fault has an alarm of its kind.
func (r *run) isNamed(f *fault) bool {
	return !slices.ContainsFunc(f.places, func(place string) bool { return !r.has(place, f.named) })
}

// isCovered reports whether every place of a fault is out of contact, so that nobody can know more.
func (r *run) isCovered(f *fault) bool {
	return !slices.ContainsFunc(f.places, func(place string) bool { return !r.has(place, f.named) && !r.has(place, contactKinds) })
}

// noneHasEnded checks that each fault that was named still is. One about contact may have got worse.
func (r *run) noneHasEnded() error {
	for _, f := range r.faults {
		switch {
		case !f.seen || r.isNamed(f):
			f.replaced = false
		case slices.Contains(contactKinds, f.named[0]) && r.isCovered(f):
			f.replaced = true
		case f.replaced && r.isHidden(f): // the worse alarm is over, and no witness is left to raise the first again
		case r.blamesWitness(f):
		default:
			return fmt.Errorf("the alarm of %v has ended", f)
		}
	}
	return nil
}

// namesTheFaults checks the alarms of a fleet whose faults have all had time to show.
func (r *run) namesTheFaults() error {
	for _, f := range r.faults {
		if f.seen = f.seen || r.isNamed(f); !r.isNamed(f) && !r.isHidden(f) && (len(r.faults) == 1 || !r.isCovered(f)) {
			return fmt.Errorf("%v is not named", f)
		}
	}
	for _, t := range r.view.Troubles {
		if t.Follows == "" && !r.explains(t) {
			return fmt.Errorf("no fault explains %q", t.Title)
		}
		if !t.Stale && !r.isTrue(t) {
			return fmt.Errorf("%q is not true", t.Title)
		}
	}
	return nil
}

// isHidden reports whether another fault, or a firewall, keeps this one from showing.
func (r *run) isHidden(f *fault) bool {
	if len(f.hit) > 0 && r.isDark(f.hit[0].region) {
		return r.has("region "+f.hit[0].region, contactKinds)
	}
	switch f.name {
	case "UDP dropped": // its peers may as well be dead
		return !slices.ContainsFunc(r.witnesses(f.hit[0]), r.answers)
	case "region cut from global": // only a global node can tell
		return r.observer.follows == nil
	case "flapping": // it never returns to its peers, or nobody is there to lose it
		return r.hasFault(f.hit[0], "UDP dropped") || !slices.ContainsFunc(r.witnesses(f.hit[0]), (*process).gossips)
	}
	return false
}

// blamesWitness reports whether a fault is flapping, and the alarm names a node whose peers all flap or
// crash. The manual names that as a limit.
func (r *run) blamesWitness(f *fault) bool {
	isSteady := func(p *process) bool { return !r.hasFault(p, "flapping") && !r.hasFault(p, "crash loop") }
	return f.name == "flapping" && slices.ContainsFunc(r.peers(f.hit[0]), func(p *process) bool {
		return r.has(p.path(), f.named) && !slices.ContainsFunc(r.peers(p), isSteady)
	})
}

// witnesses returns the peers of a node that are not in a crash loop. A restart resets the count
// of deaths, and nobody expects a node that has just started to be connected.
func (r *run) witnesses(p *process) []*process {
	return slices.DeleteFunc(r.peers(p), func(o *process) bool { return r.hasFault(o, "crash loop") })
}

func (r *run) hasFault(p *process, name string) bool {
	return slices.ContainsFunc(r.faults, func(f *fault) bool { return f.name == name && slices.Contains(f.hit, p) })
}

// answers reports whether a process answers the observer at its own address.
func (r *run) answers(p *process) bool { return r.reach(p) == alarm.Answered && !p.mute }

// isDark reports whether no node of a region answers the observer at its own address.
func (r *run) isDark(region string) bool {
	return region != "" && !slices.ContainsFunc(r.inRegion(region), r.answers)
}

// explains reports whether a root alarm is that of a fault.
func (r *run) explains(t alarm.Alarm) bool {
	at := r.placesOf(t)
	switch {
	case t.Kind == alarm.RegionSilent && r.isDark(t.Region):
		return true
	case t.Cause == alarm.NodeIsolated: // of two nodes that miss each other, nobody knows which is at fault
		heard, _ := r.heard(at[0])
		return heard == 0
	case t.Kind == alarm.Flapping && !slices.ContainsFunc(r.peers(at[0]), func(o *process) bool { return o.gossips() && r.recent(at[0].deaths[o]) < alarm.MaxDeaths }):
		return true // it has lost all its peers each time, so the same holds here
	case t.Kind == alarm.NodeSilent && slices.ContainsFunc(at, func(p *process) bool { return p.firewalled }):
		if !slices.ContainsFunc(r.inRegion(t.Region), func(p *process) bool { return r.answers(p) && p.gossips() }) {
			return true // only a gateway that is cut off reports its state
		}
	}
	return slices.ContainsFunc(r.faults, func(f *fault) bool {
		atPlace := slices.ContainsFunc(t.Where, func(place string) bool {
			return slices.Contains(f.places, place) || slices.ContainsFunc(f.hit, func(p *process) bool { return p.path() == place })
		})
		return atPlace && (slices.Contains(f.named, t.Kind) || len(r.faults) > 1 && slices.Contains(contactKinds, t.Kind))
	})
}

func (r *run) placesOf(t alarm.Alarm) []*process {
	return r.pick(func(p *process) bool { return slices.Contains(t.Where, p.path()) || t.Where[0] == "region "+p.region })
}

// isTrue checks what an alarm claims about running.
func (r *run) isTrue(t alarm.Alarm) bool {
	runs := slices.ContainsFunc(r.placesOf(t), func(p *process) bool { return p.running })
	if slices.ContainsFunc(r.faults, func(f *fault) bool { return f.slow }) {
		return true // it may have changed since its peers last heard of it
	}
	switch t.Cause {
	case alarm.NodeDown, alarm.NodeStopped, alarm.RegionDown:
		return !runs
	case alarm.NodeNotReached, alarm.NodeIsolated, alarm.NodeCutOff, alarm.NodeMute, alarm.NodeRefuses, alarm.RegionCutOff, alarm.RegionNotReporting:
		return runs
	}
	return true
}
