package watch

import (
	"iter"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/watch/canary"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

// SetAtHome says that this region is the home of a subscriber. Call it before the subscriber's first app.
func (r *Region) SetAtHome(sub Subscriber) { r.outbox(sub).atHome = true }

// passAtHome gives a version to the subscribers at home.
func (r *Region) passAtHome(it *interest, k Key, u *untried, ch canary.Change) {
	for _, sub := range it.subscribers {
		if r.outboxes[sub].atHome && r.versionFor(u, sub).number < ch.Version {
			r.touch(it, sub).addChange(ch)
		}
	}
	if ch.Version > u.atHome.number {
		u.atHome = versionOf(ch)
	}
	if it.waits || u.state != unnoticed {
		r.queueStatusAtHome(it)
	}
}

func (r *Region) queueStatusAtHome(it *interest) {
	for _, sub := range it.subscribers {
		if r.outboxes[sub].atHome {
			r.queueStatus(it, []Subscriber{sub})
		}
	}
}

// hasAllAtHome reports whether a subscriber is at home, and all changes of an app have passed there.
func (r *Region) hasAllAtHome(it *interest, sub Subscriber) bool {
	if !r.outboxes[sub].atHome {
		return false
	}
	for _, u := range it.allUntried() {
		if u.atHome.number < u.newest.Version {
			return false
		}
	}
	return true
}

// reportEmpty tells the canaries whether the app is known to have no machine in this region.
func (r *Region) reportEmpty(it *interest) {
	empty := it.everComplete && it.machines.isEmpty()
	if empty == it.toldEmpty {
		return
	}
	it.toldEmpty = empty
	if empty {
		r.note(canary.Emptied, it, 0)
	} else {
		r.note(canary.Filled, it, 0)
	}
}

// withdraws reports whether a change takes traffic away from a machine, and brings no new address.
func withdraws(before, after packed.Machine) bool {
	if before == packed.None || after == packed.None {
		return after == packed.None
	}
	is := after.Unpack()
	if is.GetRoutable() && !is.GetSuspect() {
		return false
	}
	was := before.Unpack()
	_, wasCandidate := endpoint.Of(was)
	_, isCandidate := endpoint.Of(is)
	return (was.GetRoutable() || wasCandidate && !isCandidate) && (sameSockets(was, is) || claim.Sleeps(is) && addsNoSocket(was, is))
}

// addsNoSocket reports whether a machine has kept or dropped its addresses, and likewise its services.
func addsNoSocket(was, is *regionv1.Machine) bool {
	kept := &regionv1.Machine{}
	if len(is.GetAddresses()) > 0 {
		kept.Addresses = was.GetAddresses()
	}
	if len(is.GetServices()) > 0 {
		kept.Services = was.GetServices()
	}
	return sameSockets(kept, is)
}

// withdraw carries out the order Withdraw.
func (r *Region) withdraw(it *interest, o canary.Order) {
	changes := o.Withdrawals
	if r.endsLastServing(it, o) {
		changes = slices.Concat(o.Replacements, o.Withdrawals)
	}
	for _, ch := range changes {
		if _, k, u := r.find(ch); u != nil {
			r.pass(it, k, u, ch)
		}
	}
}

// endsLastServing reports whether an order withdraws all passed machines that serve an app, or all that
// name a host which a replacement names too. A staging machine cannot stand in for those.
func (r *Region) endsLastServing(it *interest, o canary.Order) bool {
	ending := map[Key]bool{}
	var hosts []string
	for _, ch := range o.Withdrawals {
		if _, k, u := r.find(ch); u != nil && u.passed.machine.Serves() {
			ending[k] = true
			hosts = append(hosts, hostsOf(u.passed.machine)...)
		}
	}
	if len(ending) == 0 {
		return false
	}
	orphans := replacedHosts(hosts, o.Replacements)
	for m := range it.servingBesides(ending) {
		if len(orphans) > 0 {
			orphans = slices.DeleteFunc(orphans, isNamedBy(m))
		}
		if len(orphans) == 0 {
			return false
		}
	}
	return true
}

// servingBesides yields the passed machines that serve, except for some.
func (it *interest) servingBesides(except map[Key]bool) iter.Seq[packed.Machine] {
	return func(yield func(packed.Machine) bool) {
		for k, u := range it.allUntried() {
			if !except[k] && u.passed.machine.Serves() && !yield(u.passed.machine) {
				return
			}
		}
		for e := range it.machines.all() {
			if it.untriedOf(keyOf(e.machine)) == nil && e.machine.Serves() && !yield(e.machine) {
				return
			}
		}
	}
}

// replacedHosts returns those of some hosts that a serving replacement names. It modifies hosts.
func replacedHosts(hosts []string, replacements []canary.Change) (replaced []string) {
	for _, ch := range replacements {
		if len(hosts) == 0 || !ch.Serves {
			continue
		}
		isNamed := isNamedBy(ch.Machine)
		for _, host := range hosts {
			if isNamed(host) {
				replaced = append(replaced, host)
			}
		}
		hosts = slices.DeleteFunc(hosts, isNamed)
	}
	return replaced
}

func hostsOf(m packed.Machine) []string {
	if names := route.HostNamesOf(routesOf(m)); names != nil {
		return names.Own
	}
	return nil
}

func isNamedBy(m packed.Machine) func(host string) bool {
	names := route.HostNamesOf(routesOf(m))
	return func(host string) bool { return endpoint.NamesHost(names, host) }
}

// staysHome reports whether only proxies at home can load a version of a machine.
func staysHome(m packed.Machine) bool {
	return m == packed.None || strings.Contains(string(m), "home_only") && trait.HomeOnly(m.Unpack().GetMetadata())
}
