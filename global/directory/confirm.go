package directory

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
)

// Confirmation tells that the reports of a region still hold. It is kept in memory
// only.
type Confirmation struct {
	Generation appreport.Generation
	Reporter   fleet.Worker
	Boot       uint64
	Digest     appreport.Digest
	Offered    uint32        // withdrawals that were reported and are not applied yet
	Withheld   uint64        // records that the reporter's node withholds
	Alone      bool          // too many nodes of the region do not answer
	Age        time.Duration // time since its token was sent
}

type confirmation struct {
	Confirmation
	sent time.Duration // when its token was sent
}

// Confirm stores a confirmation. It returns an error if the generation is wrong or the
// age is negative.
func (c *Core) Confirm(now instant.Instant, in Confirmation) error {
	if g, known := c.Generation(); !known || in.Generation != g {
		return fmt.Errorf("generation %v is not the region's current generation (it changes when the region is restored from a backup)", in.Generation)
	}
	if in.Age < 0 {
		return fmt.Errorf("age %v is negative", in.Age)
	}
	c.everConfirmed = true
	next := confirmation{in, now.Mono - in.Age}
	i, found := slices.BinarySearchFunc(c.confirmations, in.Reporter, func(a confirmation, w fleet.Worker) int {
		return cmp.Compare(a.Reporter, w)
	})
	switch {
	case !found:
		c.forgetOldest()
		c.confirmations = append(c.confirmations, next)
		slices.SortFunc(c.confirmations, func(a, b confirmation) int { return cmp.Compare(a.Reporter, b.Reporter) })
	case c.confirmations[i].sent <= next.sent:
		c.confirmations[i] = next
	}
	c.Tick(now)
	return nil
}

func compareSent(a, b confirmation) int { return cmp.Compare(a.sent, b.sent) }

func (c *Core) forgetOldest() {
	if len(c.confirmations) < maxReporters {
		return
	}
	oldest := slices.MinFunc(c.confirmations, compareSent)
	c.confirmations = slices.DeleteFunc(c.confirmations, func(a confirmation) bool { return a == oldest })
}

// Confirmations returns the newest confirmation of each reporter, sorted by reporter.
func (c *Core) Confirmations(now instant.Instant) []Confirmation {
	out := make([]Confirmation, len(c.confirmations))
	for i, a := range c.confirmations {
		out[i] = a.Confirmation
		out[i].Age = now.Mono - a.sent
	}
	return out
}

// Confirmed returns the reporters with a confirmation that is at most ConfirmedFor old.
func (c *Core) Confirmed(now instant.Instant) []fleet.Worker {
	var out []fleet.Worker
	for _, a := range c.confirmations {
		if now.Mono-a.sent <= ConfirmedFor {
			out = append(out, a.Reporter)
		}
	}
	return out
}

// Age returns the age of the newest confirmation, and false if there is none.
func (c *Core) Age(now instant.Instant) (time.Duration, bool) {
	if len(c.confirmations) == 0 {
		return 0, false
	}
	return now.Mono - slices.MaxFunc(c.confirmations, compareSent).sent, true
}

// EverConfirmed reports whether the core has had a confirmation, even if a reseed has discarded it since.
func (c *Core) EverConfirmed() bool { return c.everConfirmed }

// ConfirmedVersion increases whenever the set of confirmed reporters changes.
func (c *Core) ConfirmedVersion() uint64 { return c.confirmedVersion }

// Tick updates the confirmed reporters and forgets old withdrawals. Call it regularly.
func (c *Core) Tick(now instant.Instant) {
	if confirmed := c.Confirmed(now); !slices.Equal(confirmed, c.confirmed) {
		c.confirmed = confirmed
		c.confirmedVersion++
	}
	c.forget(now)
}

// BrakedApps lists the apps whose withdrawal the brake holds back, in the order in which
// they were braked.
func (c *Core) BrakedApps() []fleet.App {
	if c.braked == 0 {
		return nil
	}
	var out []fleet.App
	for _, w := range c.rowsByChange() {
		if w.isBraked() {
			out = append(out, w.app)
		}
	}
	return out
}
