package core

import (
	"cmp"
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/internal/host/varint"
)

// census counts the machines of an app in one region, so that its routes and host names follow from the counts.
type census struct {
	region  string
	current int
	kinds   map[kind]int          // of the machines with labels; no count is zero
	names   map[fields]*HostNames // by labels, as of updateNames
}

// kind is all that decides which routes a machine claims.
type kind struct {
	labels   fields
	services fields // each valid port is 1, and each other one 0
	routable bool
}

// censuses has the regions that the proxy may use, sorted.
type censuses []census

// count adds the claims of some parts, or subtracts them if by is -1. It reports whether a kind has come or
// gone, or a region's first or last current machine.
func (all censuses) count(parts map[string]*part, by int, withKinds bool) (changed bool) {
	for i := range all {
		r := &all[i]
		wasEmpty := r.current == 0
		kinds := len(r.kinds)
		r.count(parts[r.region].claims, by, withKinds)
		changed = changed || wasEmpty != (r.current == 0) || kinds != len(r.kinds)
	}
	return changed
}

func (r *census) count(claims []claim, by int, withKinds bool) {
	var k kind
	for _, cl := range claims {
		if cl.isCurrent() {
			r.current += by
		}
		if !withKinds || cl.extraRecords == 0 {
			continue
		}
		labels := cl.labels()
		if labels == "" {
			continue
		}
		if r.kinds == nil {
			r.kinds = map[kind]int{}
		}
		k = kind{labels: labels, services: cl.withoutPorts(k.services), routable: cl.isRoutable()}
		r.kinds[k] += by
		if by < 0 && r.kinds[k] == 0 {
			delete(r.kinds, k)
		}
	}
}

// withoutPorts returns kind.services of a claim. It allocates nothing if that equals last.
func (c claim) withoutPorts(last fields) fields {
	_, f := c.sockets()
	all := f
	n := f.number()
	b := append(make([]byte, 0, 128), all[:len(all)-len(f)]...) // on the stack
	for range n {
		b = varint.AppendString(b, f.string())
		b = varint.AppendString(b, f.string())
		b = append(b, 0)
		if port := f.number(); port >= 1 && port <= 65535 {
			b[len(b)-1] = 1
		}
	}
	if string(b) == string(last) {
		return last
	}
	return fields(b)
}

// current returns the number of current machines.
func (all censuses) current() (n int) {
	for _, r := range all {
		n += r.current
	}
	return n
}

// of returns the census of a region, which is empty if the app has no part there.
func (all censuses) of(region string) census {
	for _, r := range all {
		if r.region == region {
			return r
		}
	}
	return census{}
}

// updateNames gives host names to the labels that have come, and forgets those that have gone.
func (all censuses) updateNames() {
	for i := range all {
		all[i].updateNames()
	}
}

func (r *census) updateNames() {
	if len(r.kinds)+len(r.names) == 0 {
		return
	}
	before := r.names
	r.names = make(map[fields]*HostNames, len(before))
	for k := range r.kinds { // in any order
		names := cmp.Or(r.names[k.labels], before[k.labels])
		if names == nil {
			unread := k.labels
			names = route.HostNamesOf(unread.strings(nil))
		}
		r.names[k.labels] = names
	}
}

// routeClaims returns the distinct claims of a region's machines. Those of machines that take traffic hide
// other claims on the same pattern, so a stopping machine does not keep a route at its old service.
func (r *census) routeClaims(app string) (out []route.Claim) {
	if len(r.kinds) == 0 {
		return nil
	}
	seen := map[route.Claim]bool{}
	served := map[route.Pattern]bool{}
	for _, k := range slices.SortedFunc(maps.Keys(r.kinds), compareKinds) {
		for _, found := range route.ClaimsOf(r.region, app, k.labels.strings(nil), k.services.services()) {
			found.Idle = !k.routable
			if !seen[found] && (k.routable || !served[found.Pattern]) {
				seen[found] = true
				served[found.Pattern] = k.routable
				out = append(out, found)
			}
		}
	}
	return out
}

// compareKinds puts the routable ones first.
func compareKinds(a, b kind) int {
	switch {
	case a.routable == b.routable:
		return cmp.Or(cmp.Compare(a.labels, b.labels), cmp.Compare(a.services, b.services))
	case a.routable:
		return -1
	}
	return 1
}
