package watch

import (
	"iter"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/router/watch/canary"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

// untried is a machine whose newest version has not passed a canary. A subscriber has the passed
// version, unless it is ahead as a canary or at home. All other machines are the same for everybody.
type untried struct {
	newest canary.Change
	passed version
	atHome version                // passed for the subscribers at home; it counts only if it is later than passed
	ahead  map[Subscriber]version // those that are not later than passed do not count
	state  untriedState
}

// untriedState says how an untried machine affects the status of its app. The state only rises,
// until a version passes or a denied machine changes. Unless it is unnoticed, a new status is due then.
type untriedState uint8

const (
	unnoticed untriedState = iota // no status has mentioned it
	counted                       // a status has counted it as missing
	awaited                       // first lists wait for it while it is missing, because a subscriber may have it from another router
	denied                        // an operator keeps its newest version from all subscribers
)

func (u *untried) key() Key { return Key{u.newest.Worker, u.newest.ID} }

// isSent reports whether some subscriber may have a version of the machine.
func (u *untried) isSent() bool {
	return u.passed.machine != packed.None || u.atHome.machine != packed.None
}

// compareUntried is the place of k in interest.untried.
func (k Key) compareUntried(u **untried) int { return compareKeys((*u).key(), k) }

// untriedOf returns nil if the newest version of a machine has passed.
func (it *interest) untriedOf(k Key) *untried {
	if u := it.untried.find(k.compareUntried); u != nil {
		return *u
	}
	return nil
}

// allUntried returns the untried machines, sorted.
func (it *interest) allUntried() iter.Seq2[Key, *untried] {
	return func(yield func(Key, *untried) bool) {
		for u := range it.untried.all() {
			if !yield((*u).key(), *u) {
				return
			}
		}
	}
}

// version is a state of one machine.
type version struct {
	number  uint64
	machine packed.Machine // None if it is gone
	asOf    claim.Position // of its worker
	brought bool           // the subscriber had it before this watch, so it is never taken back
}

// versionFor returns the version that a subscriber gets, unless it asks for the newest.
func (r *Region) versionFor(u *untried, sub Subscriber) version {
	v := u.passed
	if u.atHome.number > v.number && r.outboxes[sub].atHome {
		v = u.atHome
	}
	if ahead := u.ahead[sub]; ahead.number > v.number {
		return ahead
	}
	return v
}

func (u *untried) lead(sub Subscriber, ch canary.Change, brought bool) {
	if u.ahead == nil {
		u.ahead = map[Subscriber]version{}
	}
	v := versionOf(ch)
	v.brought = brought
	u.ahead[sub] = v
}

func versionOf(ch canary.Change) version {
	return version{number: ch.Version, machine: ch.Machine, asOf: ch.AsOf}
}
