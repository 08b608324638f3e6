//go:build integration

package incidents

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// fault is a kind of fault at a process.
type fault struct {
	kind
	order int // in kinds
	p     *process
}

func (x fault) String() string { return fmt.Sprintf("%s at %v", x.name, x.p) }

func (x fault) hits() []*process {
	if x.wide != nil {
		return x.wide(x.p)
	}
	return []*process{x.p}
}

func (x fault) places() (out []string) {
	if x.place != nil {
		return []string{x.place(x.p)}
	}
	for _, p := range x.hits() {
		out = append(out, p.String())
	}
	return out
}

// excludes reports whether two faults cannot both be made. A process has one certificate, and is
// silenced only once. If both peers of a node die again and again, no fact tells that from its own flapping.
func (x fault) excludes(y fault) bool {
	isCertificate := func(x fault) bool { return strings.HasPrefix(x.name, "certificate") }
	overlap := slices.ContainsFunc(x.hits(), func(p *process) bool { return slices.Contains(y.hits(), p) })
	if x.lasts && y.lasts {
		return x.p.cluster() == y.p.cluster()
	}
	return overlap && (x.name == y.name || x.silences && y.silences || isCertificate(x) && isCertificate(y) || x.shows == nil || y.shows == nil)
}

// combination is what a test has done to a fleet. It knows what status has to say.
type combination []fault

// draw returns the faults of a seed, and sets the router that the operator asks.
func draw(f *fleet, seed uint64) (c combination) {
	random := rand.New(rand.NewPCG(seed, 0))
	f.router = f.in(alarm.RoleRouter)[random.IntN(2)]
	for n := 1 + random.IntN(3); len(c) < n; {
		i := random.IntN(len(kinds))
		candidates := f.where(kinds[i].at)
		if x := (fault{kinds[i], i, candidates[random.IntN(len(candidates))]}); !slices.ContainsFunc(c, x.excludes) {
			c = append(c, x)
		}
	}
	slices.SortStableFunc(c, func(a, b fault) int { return a.order - b.order })
	return c
}

// contactKinds are the alarms that say that a process or a region is out of contact.
var contactKinds = []alarm.Kind{
	alarm.NodeSilent, alarm.NodeUnreachable, alarm.Alone, alarm.EdgeSilent, alarm.GlobalSilent,
	alarm.RegionSilent, alarm.RegionUnreported, alarm.RegionStale,
}

// isBlurred reports whether another fault silences the witnesses of a fault. The facts may then
// show only that its place is out of contact.
func (c combination) isBlurred(x fault) bool {
	return x.silences && slices.ContainsFunc(c, func(y fault) bool {
		return y.String() != x.String() && y.silences && (y.p.cluster() == x.p.cluster() || isGlobal(y.p))
	})
}

// kindsOf returns the kinds of which status has to name one for a fault.
func (c combination) kindsOf(x fault) []alarm.Kind {
	if c.isBlurred(x) {
		return slices.Concat(x.shows, contactKinds)
	}
	return x.shows
}

// isNamed returns nil if a status names each fault at its place.
func (c combination) isNamed(s status) error { return c.isNamedAs(s, c.kindsOf) }

// isKept is isNamed for a single answer, in which a timeout may blur any loss of contact.
func (c combination) isKept(s status) error {
	return c.isNamedAs(s, func(x fault) []alarm.Kind {
		if x.silences {
			return slices.Concat(x.shows, contactKinds)
		}
		return x.shows
	})
}

func (c combination) isNamedAs(s status, kindsOf func(fault) []alarm.Kind) (err error) {
	for _, x := range c {
		for _, place := range x.places() {
			if x.shows != nil && !s.names(place, kindsOf(x)) && !c.isUnseen(x) {
				err = errors.Join(err, fmt.Errorf("%v is not named at %s", x, place))
			}
		}
	}
	return err
}

// isUnseen reports whether a fault cuts a path that other faults have left nobody to use.
func (c combination) isUnseen(x fault) bool {
	return x.name == "cut from global" && c.silencesAll(x.p.f.in(alarm.RoleGlobal)) || x.name == "UDP dropped" && c.silencesAll(x.p.f.peersOf(x.p))
}

// isExplained returns nil if a fault explains each root alarm of a status.
func (c combination) isExplained(s status) (err error) {
	for _, t := range s.Attention {
		for _, place := range t.Where {
			if !slices.ContainsFunc(c, func(x fault) bool { return c.explains(x, t.Kind, place) }) {
				err = errors.Join(err, fmt.Errorf("no fault explains %s at %s", t.Cause, place))
			}
		}
	}
	return err
}

func (c combination) explains(x fault, kind alarm.Kind, place string) bool {
	f := x.p.f
	isPeer := slices.Contains(f.peersOf(x.p), f.get(place))
	gateways := f.where(func(p *process) bool { return p.cluster() == place && p.id.Role == identity.Gateway })
	switch {
	case slices.Contains(x.places(), place) && slices.Contains(c.kindsOf(x), kind):
		return true
	case x.name == "crash loop": // its peers may have noticed each death
		return kind == alarm.Flapping && place == x.p.String()
	case !x.silences || !slices.Contains(contactKinds, kind):
		return false
	case x.name == "UDP dropped" && isPeer: // of two nodes that are left, neither hears the other
		return kind == alarm.Alone && len(f.peersOf(x.p))-c.countSilenced(f.peersOf(x.p)) <= 1
	case place == x.p.cluster():
		return c.silencesAll(gateways)
	}
	return isGlobal(x.p) && c.silencesAll(wholeCluster(x.p)) && kind == alarm.GlobalSilent
}

func (c combination) silencesAll(all []*process) bool { return c.countSilenced(all) == len(all) }

func (c combination) countSilenced(all []*process) (n int) {
	for _, p := range all {
		if slices.ContainsFunc(c, func(x fault) bool { return x.silences && slices.Contains(x.hits(), p) }) {
			n++
		}
	}
	return n
}

// isTold returns nil if a status tells the faults, and nothing else.
func (c combination) isTold(s status) error {
	err := errors.Join(c.isNamed(s), c.isExplained(s))
	for _, x := range c {
		if x.cause != "" && !c.isBlurred(x) {
			err = errors.Join(err, has(x.places()[0], x.cause)(s))
		}
	}
	return err
}

// lasting returns the faults whose alarms stay after their end.
func (c combination) lasting() combination {
	return slices.DeleteFunc(slices.Clone(c), func(x fault) bool { return !x.lasts })
}
