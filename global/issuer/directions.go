package issuer

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

const maxGone = 256

// isOut reports whether a name was revoked and has no live member. The holders in pending count as
// revoked.
func isOut(members []member, name string, pending []identity.Holder, now time.Time) bool {
	revoked := slices.ContainsFunc(pending, func(h identity.Holder) bool { return h.ID.Name == name })
	for _, m := range members {
		if m.ID.Name != name {
			continue
		}
		if m.isLive(now) && !slices.Contains(pending, m.Holder) {
			return false
		}
		revoked = revoked || m.revocation != nil
	}
	return revoked
}

// processes returns the live members of a group, followed by the processes in seen that are neither
// among them nor revoked. gone has the revoked and the evicted.
func (v *views) processes(g group, seen []Process, evicted []string) (present, gone []Process) {
	now := v.cfg.Now()
	members := v.registry.group(g, now.Add(-clockSlack))
	for _, m := range members {
		p := Process{m.ID.Name, m.info.GetAddresses().GetGrpc(), m.info.GetAddresses().GetGossip()}
		switch {
		case m.revocation != nil || slices.Contains(evicted, p.Name):
			gone = append(gone, p)
		case m.isLive(now):
			present = append(present, p)
		}
	}
	for _, p := range seen {
		switch {
		case slices.Contains(evicted, p.Name) || isOut(members, p.Name, nil, now):
			gone = append(gone, p)
		case !slices.ContainsFunc(present, func(o Process) bool { return o.Name == p.Name }):
			present = append(present, p)
		}
	}
	return present, gone
}

func (v *views) globals() (present, gone []Process) {
	met, evicted := v.cfg.Directory.Globals()
	return v.processes(group{role: identity.Global}, met, evicted)
}

func (v *views) routers() (present, gone []Process) {
	return v.processes(group{role: identity.Router}, v.cfg.Directory.Routers(), nil)
}

// directions returns the addresses for the members of a group. A region gets none of another region.
func (v *views) directions(g group) *issuerv1.Directions {
	globals, goneGlobals := v.globals()
	routers, goneRouters := v.routers()
	var peers, gonePeers []Process
	switch g.role {
	case identity.Node:
		peers, gonePeers = v.processes(g, nil, nil)
	case identity.Global:
		peers, gonePeers = globals, goneGlobals
	}
	present := slices.Concat(addresses(globals, grpcOf), addresses(routers, grpcOf), addresses(peers, gossipOf))
	gone := slices.Concat(addresses(gonePeers, gossipOf), v.vacated(g), addresses(goneRouters, grpcOf), addresses(goneGlobals, grpcOf))
	slices.Sort(present)
	gone = slices.DeleteFunc(gone, func(address string) bool {
		_, found := slices.BinarySearch(present, address)
		return found
	})
	return &issuerv1.Directions{
		Globals: last(addresses(globals, grpcOf), renewal.MaxAddresses),
		Routers: v.choose(addresses(routers, grpcOf)),
		Seeds:   v.seeds(g, peers),
		Gone:    last(gone, maxGone),
	}
}

func nameOf(p Process) string   { return p.Name }
func grpcOf(p Process) string   { return p.GRPC }
func gossipOf(p Process) string { return p.Gossip }

// addresses returns one field of each process, unless it is empty.
func addresses(all []Process, of func(Process) string) (out []string) {
	for _, p := range all {
		if address := of(p); address != "" {
			out = append(out, address)
		}
	}
	return out
}

// choose returns as many routers as a process takes. Those that follow this node go before the
// others, and new ones before old ones: containers may have vanished without leaving.
func (v *views) choose(routers []string) []string {
	if len(routers) <= renewal.MaxAddresses {
		return routers
	}
	following := addresses(v.cfg.Directory.Routers(), grpcOf)
	var others, running []string
	for _, address := range routers {
		if slices.Contains(following, address) {
			running = append(running, address)
		} else {
			others = append(others, address)
		}
	}
	return last(append(others, running...), renewal.MaxAddresses)
}

func last(list []string, n int) []string { return list[max(0, len(list)-n):] }
