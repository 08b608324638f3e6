package reporter

import (
	"context"
	"slices"

	"github.com/firebreak-dev/firebreak/region/report"
)

// The list of global nodes may change while the reporter runs. Each address has a slot, whose index
// names the global node in the core, and a goroutine that keeps a session with it.
//
// A change of the list ends no session, so a wrong list cannot cut a region off from a global node
// that works. An address that has left the list is only not dialed again.

// slot is the place of one global node.
type slot struct {
	address string // empty while the slot is free
	link    link
}

// addGlobals starts a goroutine for each address of the list that has none.
func (l *loop) addGlobals(ctx context.Context) {
	for _, address := range l.r.cfg.LearnedGlobals.Current() {
		if address == "" || l.slotOf(address) >= 0 {
			continue
		}
		i := l.slotOf("")
		if i < 0 {
			i, l.slots = len(l.slots), append(l.slots, slot{})
		}
		l.slots[i].address = address
		l.core.Step(l.r.now(), report.Listed{Global: i, In: true})
		l.sessions.Go(func() {
			l.r.keepSession(ctx, i, address)
			l.r.postEvent(ctx, event{global: i, left: true})
		})
	}
}

// slotOf returns the index of the slot with an address, or -1.
func (l *loop) slotOf(address string) int {
	return slices.IndexFunc(l.slots, func(s slot) bool { return s.address == address })
}

// removeGlobal frees a slot whose goroutine has ended.
func (l *loop) removeGlobal(i int) {
	l.slots[i] = slot{}
	l.core.Step(l.r.now(), report.Listed{Global: i})
}
