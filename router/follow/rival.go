package follow

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
)

// rivals finds the machines of vanished hosts whose address and port a successor has taken. Nodes do that
// for the rows that they have. But a region of new hosts has none of the earlier ones, and while its node
// is not ready, the reader keeps their machines. Both maps have only machines of short-lived hosts.
type rivals[A any] struct {
	unlisted map[evidence.Socket][]unlisted[A] // the source lacks them; they may have gone or returned since
	tenants  map[evidence.Socket]tenant
}

// tenant is the app and the worker of a confirmed machine.
type tenant struct {
	app    fleet.App
	worker fleet.Worker
}

type unlisted[A any] struct {
	app A
	key Key
}

// noteTenant must be called with each machine of a node that is not ready.
func (r *Region[A, R]) noteTenant(app A, k Key, row R) {
	if !fleet.IsShortLived(k.Worker) || !row.Confirmed() {
		return
	}
	if r.rivals.tenants == nil {
		r.rivals.tenants = map[evidence.Socket]tenant{}
	}
	for _, s := range row.Sockets() {
		r.rivals.tenants[s] = tenant{app.Name(), k.Worker}
		r.displaceAt(s)
	}
}

// noteUnlisted must be called with each machine that the reader keeps although such a node lacks it.
func (r *Region[A, R]) noteUnlisted(app A, k Key) {
	row, has := app.Get(k)
	if !has || !fleet.IsShortLived(k.Worker) {
		return
	}
	if r.rivals.unlisted == nil {
		r.rivals.unlisted = map[evidence.Socket][]unlisted[A]{}
	}
	for _, s := range row.Sockets() {
		isNoted := func(u unlisted[A]) bool { return u.app.Marks() == app.Marks() && u.key == k }
		if !slices.ContainsFunc(r.rivals.unlisted[s], isNoted) {
			r.rivals.unlisted[s] = append(r.rivals.unlisted[s], unlisted[A]{app, k})
		}
		r.displaceAt(s)
	}
}

// displaceAt removes the unlisted machines at a socket, if a machine of another app and worker has it.
func (r *Region[A, R]) displaceAt(s evidence.Socket) {
	by, taken := r.rivals.tenants[s]
	if !taken {
		return
	}
	for _, u := range r.rivals.unlisted[s] {
		if by.app != u.app.Name() && by.worker != u.key.Worker && r.IsDoubted(u.app, u.key) {
			r.resolve(u.app, u.key)
			u.app.Marks().spend(u.key.Worker)
			u.app.Remove(u.key, true)
		}
	}
}
