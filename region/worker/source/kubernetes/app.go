package kubernetes

import (
	"cmp"
	"fmt"
	"iter"
	"regexp"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/source/internal/labelparser"
)

// app is the Services of one namespace that name the same app. A pod behind several is one machine.
type app struct {
	namespace, name string
	exports         []export // sorted by name
	machines        []worker.Machine
}

// describe appends the machines of the app, and one with Err for each Service that cannot be published.
func (a *app) describe(machines []worker.Machine) []worker.Machine {
	var offers []*offer
	for _, e := range a.exports {
		o, err := newOffer(e)
		if err != nil {
			name := e.name()
			machines = append(machines, worker.Machine{ID: name, Err: fmt.Errorf("the Service %s %w", name, err)})
		} else if o != nil {
			offers = append(offers, o)
		}
	}
	// Where Services disagree, the first wins. A new Service must not take over a port that has traffic.
	slices.SortStableFunc(offers, func(x, y *offer) int {
		return cmp.Or(cmp.Compare(x.created(), y.created()), trueFirst(len(x.settings.Routes) > 0, len(y.settings.Routes) > 0))
	})
	guess, tied := guessHTTP(offers)
	var targets []target
	for _, o := range offers {
		o.checkRoutes(tied)
		o.checkTargetPorts()
		targets = o.appendTargets(targets)
	}
	for same := range groupByName(targets) {
		m := a.machine(same)
		m.Guess = guess
		machines = append(machines, m)
	}
	if len(targets) == 0 && len(offers) > 0 {
		name := offers[0].name()
		machines = append(machines, worker.Machine{ID: name, App: a.name, Err: worker.ErrNoMachines, Result: "the Service " + name + " has no pods"})
	}
	return machines
}

// groupByName yields the targets of each name in their given order, sorted by name. It reuses the slice.
func groupByName(targets []target) iter.Seq[[]target] {
	order := make([]int, len(targets))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(i, j int) int { return cmp.Or(strings.Compare(targets[i].name, targets[j].name), i-j) })
	return func(yield func([]target) bool) {
		var same []target
		for n, i := range order {
			same = append(same, targets[i])
			if n+1 < len(order) && targets[order[n+1]].name == targets[i].name {
				continue
			}
			if !yield(same) {
				return
			}
			same = same[:0]
		}
	}
}

func trueFirst(x, y bool) int {
	switch {
	case x == y:
		return 0
	case x:
		return -1
	}
	return 1
}

// machine merges the targets of one name. They come from several Services, from the two address families,
// or from two slices between which the pod moves.
func (a *app) machine(targets []target) worker.Machine {
	best := bestOf(targets)
	targets = slices.DeleteFunc(targets, func(t target) bool { return t.uid != best.uid })
	first := targets[0]
	m := worker.Machine{
		ID: a.namespace + "." + a.name + "." + best.name, App: a.name, Addresses: addressesOf(targets), Services: first.services,
		Metadata: first.offer.metadata, State: best.state, Instance: best.uid[:min(len(best.uid), 8)], Release: releaseOf(best.name),
	}
	first.offer.settings.Apply(&m)
	switch best.state {
	case worker.Started:
		m.Health = worker.Passing
		m.Result = "ready in Kubernetes"
	case worker.Terminating:
		m.Health = worker.Passing
		m.Result = "terminating in Kubernetes, and still serving"
	case worker.Starting:
		m.State = worker.Running // a pod that was ready stays started, so that its failure counts towards a spill
		m.Health = worker.Failing
		m.Result = "not ready in Kubernetes"
	default:
		m.Boot = "stopping" // the daemon then forgets the last health, which a new replica cannot know
	}
	for i, t := range targets {
		if i > 0 && t.offer != targets[i-1].offer {
			t.addTo(&m)
		}
		if o := t.offer; !o.reported { // one alarm for the Service, not one for each pod
			o.reported = true
			labelparser.Warn(&m, o.sentence(o.warnings))
			m.RefusedRoutes = cmp.Or(m.RefusedRoutes, o.sentence(o.refused))
		}
	}
	if best.state == worker.Starting {
		m.Unready = !m.NoLastResort // with last_resort=false, it may be a standby that is unready by design
		m.NoLastResort = true
	}
	return m
}

// podOfReplicaSet matches the name of a Deployment's pod: the ReplicaSet, which ends with the hash of the pod's
// template, and a random suffix. Kubernetes writes both without vowels.
var podOfReplicaSet = regexp.MustCompile(`^(.+-[bcdf4-9]{6,10})-[bcdfghjklmnpqrstvwxz24-9]{5}$`)

// releaseOf returns the ReplicaSet of a pod, or "" if its name shows none. An EndpointSlice names no image.
func releaseOf(pod string) string {
	if match := podOfReplicaSet.FindStringSubmatch(pod); match != nil {
		return match[1]
	}
	return ""
}

// bestOf returns the target that decides the state. A pod never stops terminating, so one slice that says
// so is enough, and so is one that says that it no longer serves then. Pods of a StatefulSet reuse their
// names, so there may also be an old and a new one. The old one is deleted by then.
func bestOf(targets []target) target {
	for _, state := range []worker.State{worker.Stopping, worker.Terminating} {
		for i, t := range targets {
			hasState := func(o target) bool { return o.uid == t.uid && o.state == state }
			if slices.ContainsFunc(targets, hasState) {
				targets[i].state = state
			}
		}
	}
	return slices.MinFunc(targets, compareStates)
}

func compareStates(x, y target) int {
	return cmp.Or(trueFirst(x.state == worker.Started, y.state == worker.Started),
		trueFirst(x.state == worker.Starting, y.state == worker.Starting),
		trueFirst(x.state == worker.Stopping, y.state == worker.Stopping))
}

// addressesOf returns one address of each family. Proxies use the first, which is of the Service's first family.
func addressesOf(targets []target) (addresses []string) {
	ipv6First := targets[0].offer.prefersIPv6()
	for _, ipv6 := range []bool{ipv6First, !ipv6First} {
		var best *target
		for i, t := range targets {
			if isIPv6(t.address) == ipv6 && (best == nil || compareStates(t, *best) < 0) {
				best = &targets[i]
			}
		}
		if best != nil {
			addresses = append(addresses, best.address)
		}
	}
	return addresses
}

// addTo adds the ports and settings of a further Service to a machine.
func (t target) addTo(m *worker.Machine) {
	settings := t.offer.settings
	for _, s := range t.services {
		i := slices.IndexFunc(m.Services, func(have worker.Service) bool { return have.Name == s.Name })
		if i < 0 {
			m.Services = append(slices.Clip(m.Services), s)
		} else if m.Services[i].Port != s.Port {
			settings.Routes = nil // they might lead to the other Service's port
			t.offer.warn("another Service of the app gives the name %s to another port: rename one port, or use two apps", s.Name)
		}
	}
	m.Routes = slices.Concat(m.Routes, settings.Routes)
	m.Tags = slices.Compact(slices.Sorted(slices.Values(slices.Concat(m.Tags, settings.Tags))))
	m.Weight = cmp.Or(m.Weight, settings.Weight)
	m.Metadata = cmp.Or(m.Metadata, t.offer.metadata)
	m.HomeOnly = m.HomeOnly || settings.HomeOnly
	m.NoLastResort = m.NoLastResort || settings.NoLastResort
}
