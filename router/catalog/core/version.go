package core

import (
	"encoding/binary"

	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/trial"
	"github.com/firebreak-dev/firebreak/router/follow"
)

// version is one state of a machine: the data of a claim, and its digest. It implements follow.Row.
type version trial.Version

func (v version) Confirmed() bool {
	flags, _ := claim{data: v.Data}.machine()
	return flags&(flagSuspect|flagDisplaced) == 0
}

func (v version) Standing() follow.Standing {
	switch flags, _ := (claim{data: v.Data}).machine(); {
	case flags&flagDisplaced != 0:
		return follow.Displaced
	case flags&flagFailing != 0:
		return follow.LastResort
	case flags&flagRoutable == 0:
		return follow.Idle
	case flags&flagSuspect != 0:
		return follow.Suspect
	}
	return follow.Serving
}

func (v version) Addresses() []string {
	addresses, _ := claim{data: v.Data}.sockets()
	return addresses.strings(nil)
}

func (v version) Sockets() (all []evidence.Socket) {
	cl := claim{data: v.Data}
	if cl.has(flagAsleep) {
		return nil
	}
	addresses, services := cl.sockets()
	ports := services.services()
	for _, address := range addresses.strings(nil) {
		for _, s := range ports {
			all = append(all, evidence.NewSocket(address, s.Port, s.Protocol))
		}
	}
	return all
}

// idleClaim returns a claim that gets no traffic, and has nothing to load. Its app is not said to have no machine.
func idleClaim(key string) string { return key + string([]byte{flagIdle, 0, 0}) }

// standIn returns the claim to serve in place of one that is withheld or held: the previous content, which may
// be empty, with the newest state. See content.StandIn.
func standIn(previous, newest string) string {
	is := claim{data: newest}
	if previous == "" || !sameSockets(previous, newest) {
		return idleClaim(is.key())
	}
	was := claim{data: previous}
	had, _ := was.machine()
	flags, _ := is.machine()
	if had&flagsOfCandidates == 0 && flags&flagsOfCandidates != 0 {
		return previous
	}
	const ofContent = flagMetadata | flagRelease | flagHasRoute | flagNoLastResort
	flags = flags&^ofContent | had&ofContent
	if flags&flagFailing != 0 && flags&flagNoLastResort != 0 {
		flags = flags&^flagFailing | flagIdle
	}
	return was.withFlags(flags)
}

// withFlags returns the data of a claim with other flags.
func (c claim) withFlags(flags uint64) string {
	_, rest := c.machine()
	head := c.data[:len(c.data)-len(c.lastRecord().data)+len(c.key())]
	return string(binary.AppendUvarint([]byte(head), flags)) + string(rest)
}

// withNodeOf returns the data of a claim, with the marks that a machine has from its node and worker.
func (c claim) withNodeOf(m *regionv1.Machine) string {
	flags, _ := c.machine()
	flags &^= flagSuspect | flagRestarting | flagDraining
	flags |= flagIf(flagSuspect, m.GetSuspect())
	flags |= flagIf(flagRestarting, m.GetRestarting())
	flags |= flagIf(flagDraining, m.GetDraining() && !m.GetExpired())
	if m.GetExpired() {
		flags &^= flagAsleep | flagUnready
	}
	if m.GetExpired() && flags&flagRoutable != 0 {
		flags = flags&^flagRoutable | flagExpired | flagFailing
		if flags&flagNoLastResort != 0 {
			flags = flags&^flagFailing | flagIdle
		}
	}
	return c.withFlags(flags)
}

func (c claim) isRoutable() bool { return c.has(flagRoutable) }

// sameSockets reports whether two versions that exist have the same addresses and services.
func sameSockets(a, b string) bool {
	addressesA, servicesA := claim{data: a}.sockets()
	addressesB, servicesB := claim{data: b}.sockets()
	return addressesA == addressesB && servicesA == servicesB
}

// sockets returns the encoded addresses and services of a claim.
func (c claim) sockets() (addresses, services fields) {
	flags, f := c.machine()
	addresses = f
	f.skipStrings()
	addresses = addresses[:len(addresses)-len(f)]
	if flags&flagMetadata != 0 {
		f.string()
	}
	if flags&flagRelease != 0 {
		f.string()
	}
	return addresses, f
}

// labels returns the encoded labels of a claim's routes; empty if it has none.
func (c claim) labels() fields {
	_, rest, _ := c.cut(flagMove)
	labels, _, _ := rest.cut(flagRoutes)
	return labels
}
