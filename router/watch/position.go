package watch

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/router/watch/position"
)

// bookmarkEvery is the shortest time between two positions that subscribers get without any
// change.
const bookmarkEvery = 20 * time.Second

// setPosition stores the gateway's position for an app. quiet is set if no change came with
// it.
func (r *Region) setPosition(it *interest, at []byte, quiet bool, now instant.Instant) {
	p := position.Position{Region: r.name, App: it.app, Gateway: r.gateway, Token: string(at)}
	it.position, it.atPosition = p.Append(nil), true
	if quiet && now.Mono-it.bookmarkedAt < bookmarkEvery {
		return
	}
	it.bookmarkedAt = now.Mono
	for _, sub := range it.subscribers {
		if r.isCurrent(it, sub) {
			r.touch(it, sub) // subscribers without other events get the position too
		}
	}
}

// clearPosition makes the next stream start from a new snapshot.
func (it *interest) clearPosition() { it.position, it.atPosition = nil, false }

// decodedPosition returns the last position that a gateway sent; the zero value for none.
func (it *interest) decodedPosition() position.Position {
	p, _ := position.Decode(it.position)
	return p
}

// currentPosition returns the position of a subscriber that has exactly the machines stored
// here, or nil if there is none.
func (it *interest) currentPosition() []byte {
	if !it.complete || !it.atPosition || it.fault != "" {
		return nil
	}
	return it.position
}

// upToDate reports whether sub, once its outbox is empty, has exactly the machines stored
// here.
func (it *interest) upToDate(sub Subscriber) bool {
	return slices.Contains(it.subscribers, sub) && !slices.Contains(it.unsynced, sub)
}
