// Package evidence decides whether a machine is still at its address.
//
// A machine is confirmed while its worker vouches for it: its source lists it, and its daemon and node
// work. Otherwise it is unconfirmed. Silence only lowers its rank, because an outage of Firebreak must
// not stop traffic. An open port proves nothing, because any program may have it. Only evidence
// against a machine takes its traffic away.
//
// Judge is the whole rule. The other packages gather evidence, and act on the verdict:
//
//	worker daemon  how long its source has been silent, its host's ports, its other machines
//	region node    the same for a silent daemon; boots, the state of its peers, other workers' machines
//	catalog        what its probes find at the ports of unconfirmed machines
//
// Each of them sees only a part of the evidence, and the worst verdict counts. Package endpoint turns
// verdicts into pools. docs/reference/addresses.md has the rule as a table.
package evidence

import (
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
)

// Evidence is what one process knows about a machine. The zero value is a confirmed machine. Whoever
// gathers evidence forgets it when the machine is confirmed.
type Evidence struct {
	Silence Silence // of its source, daemon or node
	Node    Node

	BootOver    bool // it ends with its host's boot, and the host has rebooted or is shutting down
	Restored    bool // its row is from a checkpoint, and its daemon has not listed it since
	Terminating bool // it has got its stop signal
	KeepsPort   bool // the silence does not suggest that its port is free: it is a pod, or only its daemon is silent
	PortClosed  bool // its own host has seen its port close
	Taken       bool // a confirmed machine of another app has its address and port

	// The catalog sets these fields from its probes.
	ShortLived          bool          // its host is short-lived
	Unreachable         time.Duration // how long its host has not answered, while others did
	Refused             time.Duration // how long its port has refused connections, since it was last open
	RefusedAfterSilence bool          // its host was unreachable, and then refused the port, as after a boot
}

// Silence says for how long a machine has been unconfirmed.
type Silence uint8

// The lengths of silence.
const (
	NoSilence Silence = iota
	Brief             // its source, daemon or node may only be restarting
	Lasting
)

// SilenceOf returns the Silence of a source or daemon that has been silent for d.
func SilenceOf(d time.Duration) Silence {
	if d >= patience.SilentSource {
		return Lasting
	}
	return Brief
}

// Node is the state of a machine's node.
type Node uint8

// The states of a node, the best first.
const (
	NodeUp         Node = iota
	NodeUnwritable      // it runs, but cannot write, so it cannot report a failed check
	NodeRestarting      // it has stopped in an orderly way, and is expected back
	NodeDown            // it is dead, or its restart takes too long
	NodeExpired         // it is down, and its short-lived host is not expected back
	NodeRevoked         // it is down, and an operator has revoked its host
)

// Judge returns the worst finding that the evidence supports.
func Judge(e Evidence) Finding {
	switch {
	case e.isDead():
		return Dead
	case e.Restored:
		return Restored
	case e.Unreachable >= patience.Unreachable:
		return Unreachable
	case e.Refused >= patience.Refused:
		return Refused
	case e.Node == NodeExpired:
		return Expired
	case e.Node == NodeDown:
		return Down
	case e.Node != NodeUp, e.Silence == Lasting:
		return Silent
	}
	return None
}

// isDead reports whether the machine has lost its address, so that whoever answers there may be another app, or a thief.
func (e Evidence) isDead() bool {
	switch {
	case e.BootOver, e.Node == NodeRevoked, e.RefusedAfterSilence, e.ShortLived && e.Unreachable >= patience.Vanished:
		return true
	case e.Silence == NoSilence: // its worker knows better than the evidence below
		return false
	case e.Terminating && (e.Silence == Lasting || !e.KeepsPort):
		return true
	}
	return e.PortClosed || e.Taken
}
