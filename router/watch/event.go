// Package watch combines the watches of many regions into one. A Region keeps what one
// region's stream sent about the watched apps. A Session is the watch of one client; it
// combines the events of all Regions that run the client's apps. Both do no I/O and start
// no goroutines.
//
// It guarantees:
//
//   - A region is asked only for apps that somebody watches.
//   - When a region is lost, its machines stay and are marked stale. A machine is
//     removed only on the region's own word: its owner ended it, a complete
//     snapshot of a ready gateway lacks it, the snapshot of any gateway that has had it
//     lacks it, or the directory proves that the region withdrew the app. An operator's
//     removal of a region removes all its machines.
//   - A gateway that lags brings back no machine that has ended, moved or lost its
//     address: see package follow. Subscribers get the marks, so they can detect a router that lags.
//   - If a region does not answer, new subscribers get the machines that were last
//     known of the app, marked stale.
//   - A slow client delays nobody else. At most one event per machine is queued for
//     it, and it gets the machine's latest state.
//   - A subscriber outside a region gets only the rows that have passed its gate, or that
//     it tries itself. One at home gets every change at once.
//   - A malformed message affects only its own region and app.
//   - Claims of one machine in several regions are compared by the same rules as
//     within a region.
//
// The subpackages have the rest of the path from a region to a proxy, without its I/O:
//
//	hub       connects the regions' feeds and the clients
//	gate      keeps a new row in its region until a proxy has survived it
//	packed    holds a machine as its protobuf encoding, to save memory
//	transit   measures how long a change takes from its commit to a proxy
//
// This package is not a supported API: any release may change it.
package watch

import (
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	"github.com/firebreak-dev/firebreak/router/follow"
	"github.com/firebreak-dev/firebreak/router/watch/gate"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

// Subscriber identifies one subscriber of a Region. It is never zero.
type Subscriber = gate.Watcher

// Key identifies the claim of one worker for one machine.
type Key = follow.Key

func keyOf(m packed.Machine) Key {
	worker, id := m.Name()
	return Key{Worker: worker, ID: id}
}

// Kind is the kind of an Event.
type Kind uint8

// The kinds.
const (
	Reset  Kind = iota + 1 // forget the app's machines in this region; all of them follow, then Synced
	Upsert                 // a machine is new or has changed
	Gone                   // a machine has gone
	Synced                 // all machines of the app in this region have been sent
	Status                 // the app's coverage in this region changed
	Held                   // the machine exists, but the subscriber gets no version of it
)

// Event is one change of an app in one region.
type Event struct {
	App     fleet.App
	Kind    Kind
	Key     Key            // Upsert, Gone, Held
	Machine packed.Machine // Upsert; Held: the version that the subscriber must not load
	AsOf    claim.Position // Upsert, Gone, Held: the mark of the machine's worker
	Ended   bool           // Gone: the machine's owner ended it
	OnTrial bool           // Upsert: the subscriber is the first to get it

	// Of a Status.
	Part      coverage.Part
	Pending   bool               // the region's first answer is still on its way
	Held      int                // machines that the gate keeps out of the list
	Waits     bool               // it is stale only because the gate keeps rows back
	Positions []*clusterv1.Point // as in RegionStatus.worker_positions
}
