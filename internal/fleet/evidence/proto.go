package evidence

import (
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Of returns the evidence that a region has sent with a machine, which may be nil. A drain hides the
// state of the node, unless the node cannot write or its host has expired.
func Of(m *regionv1.Machine) Evidence { return OfTraits(m, new(trait.ForEvidence(m.GetMetadata()))) }

// OfTraits is Of for a caller that has decoded the machine's traits.
func OfTraits(m *regionv1.Machine, traits *trait.Traits) Evidence {
	e := Evidence{Node: nodeOf(m)}
	if m.GetState() == regionv1.MachineState_MACHINE_STATE_STOPPING {
		e.BootOver = traits.HasLostItsBoot()
	}
	if traits.Unconfirmed {
		e.Silence = Lasting
	}
	e.Restored = m.GetState() != regionv1.MachineState_MACHINE_STATE_ENDED && traits.Restored
	if m.GetDisplacedBy() != "" {
		e.Silence = Lasting
		e.Taken = true
	}
	return e
}

func nodeOf(m *regionv1.Machine) Node {
	switch {
	case m.GetDisplacedBy() != "" && m.GetDisplacedBy() == m.GetId():
		return NodeRevoked
	case m.GetExpired():
		return NodeExpired
	case m.GetUnwritable():
		return NodeUnwritable
	case m.GetRestarting():
		return NodeRestarting
	case m.GetSuspect() && !m.GetDraining():
		return NodeDown
	}
	return NodeUp
}

// IsGone reports whether another app may answer at the address of a machine that a region has sent. Such a
// machine must lose its traffic at once.
func IsGone(m *regionv1.Machine) bool { return Judge(Of(m)).Verdict() == Gone }
