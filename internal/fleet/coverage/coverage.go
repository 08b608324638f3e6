// Package coverage describes how each region contributed to an answer that spans regions.
// Every such answer carries it, so that a missing region is not mistaken for a region
// without machines.
//
// An answer is complete if the list of regions is current and every region in it is Live or
// Pruned. A complete answer contains everything that its regions had settled before the
// oldest AsOf. Any other answer is partial, whatever rows it has.
// docs/reference/coverage.md describes the states for users.
package coverage

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// MaxAge is the greatest age of a region's last confirmation, or of the list of regions,
// with which an answer can be complete.
const MaxAge = 15 * time.Second

// State describes how one region contributed. The zero State means no contribution and
// covers nothing.
type State uint8

// The states, from the best to the worst.
const (
	Live        State = 1 // answered by a gateway whose state is up to date
	Pruned      State = 2 // not asked: as of AsOf it provably had nothing to contribute
	Stale       State = 3 // answered from old or incomplete state; Age is its age
	PrunedStale State = 4 // not asked, and the proof that it has nothing to contribute is too old
	Timeout     State = 5 // asked, but did not answer in time
	Unreachable State = 6 // no gateway could be asked
	Refused     State = 7 // answered with an error; Detail has it
	Fenced      State = 8 // answered in another generation than the one in the directory
	Braked      State = 9 // withdrew the app, but global holds the withdrawal back (the brake)
)

var names = [...]string{
	Live: "live", Pruned: "pruned", Stale: "stale", PrunedStale: "pruned_stale",
	Timeout: "timeout", Unreachable: "unreachable", Refused: "refused", Fenced: "fenced", Braked: "held",
}

// States returns all states, from the best to the worst.
func States() []State {
	return []State{Live, Pruned, Stale, PrunedStale, Timeout, Unreachable, Refused, Fenced, Braked}
}

// String returns the state's name in answers, listings and metrics.
func (s State) String() string {
	if s >= Live && int(s) < len(names) {
		return names[s]
	}
	return fmt.Sprintf("state(%d)", uint8(s))
}

// ParseState parses a state's name.
func ParseState(name string) (State, error) {
	for _, s := range States() {
		if names[s] == name {
			return s, nil
		}
	}
	return 0, fmt.Errorf("coverage state %q is unknown", name)
}

// Covered reports whether a region in this state is fully accounted for.
func (s State) Covered() bool { return s == Live || s == Pruned }

// Part is the contribution of one region to an answer.
type Part struct {
	Region   fleet.Region
	State    State
	Age      time.Duration // Stale, PrunedStale: age of the contribution; negative if the region never answered
	AsOf     time.Time     // Live, Pruned: the answer misses nothing that was settled before; zero if unknown
	Withheld uint64        // number of records that the region has received but does not show
	Detail   string        // error text for operators
}

// Complete reports whether an answer with these parts is complete. listAge is the time
// since the list of regions was last confirmed: negative means never, and 0 is right for a
// list that the caller chose itself.
func Complete(parts []Part, listAge time.Duration) bool {
	if listAge < 0 || listAge > MaxAge {
		return false
	}
	return !slices.ContainsFunc(parts, func(p Part) bool { return !p.State.Covered() })
}

// Covered returns the number of parts whose region is accounted for.
func Covered(parts []Part) int {
	n := 0
	for _, p := range parts {
		if p.State.Covered() {
			n++
		}
	}
	return n
}

// Sort orders parts by region.
func Sort(parts []Part) {
	slices.SortFunc(parts, func(a, b Part) int { return cmp.Compare(a.Region, b.Region) })
}
