package contain

import (
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// Mutant is a leak between regions that is built in on purpose. It is in both runs of a pair.
type Mutant string

const (
	sharedGlobalQueue Mutant = "global has one queue for all regions"
	sharedRouterQueue Mutant = "a router has one queue for all regions"
	sharedChance      Mutant = "regions share a stream of chance"
	sharedSequence    Mutant = "a router numbers the changes of all regions in one sequence"
	sharedBudget      Mutant = "a router has one budget of questions for all regions"
	waitsForAll       Mutant = "a fan-out waits for all regions"
	asksConfirmed     Mutant = "a lookup asks a confirmed region because another is not"
	pushesDetails     Mutant = "global passes the reports of one region to the others"
	trustsNamedRegion Mutant = "global stores a report under the region that it names"
	foreignClaimHides Mutant = "a foreign claim with a higher epoch hides a row"
	watchesEverything Mutant = "every proxy gets every app"
	reconnectsAll     Mutant = "a router reconnects to all regions when it loses one"
	hangHoldsAll      Mutant = "a hung proxy holds the changes of all regions for 5 s"
	losesHome         Mutant = "a proxy loses its home when it restarts"
	ignoresHomes      Mutant = "a router ignores the homes of its proxies"
)

// Mutants lists the leaks that a run can have, to show that the comparison notices.
func Mutants() []Mutant {
	return []Mutant{
		sharedGlobalQueue, sharedRouterQueue, sharedChance, sharedSequence, sharedBudget, waitsForAll, asksConfirmed,
		pushesDetails, trustsNamedRegion, foreignClaimHides, watchesEverything, reconnectsAll, hangHoldsAll,
		losesHome, ignoresHomes,
	}
}

// streamLost plays the mutant reconnectsAll.
func (r *router) streamLost(region fleet.Region) {
	if r.world.mutant != reconnectsAll || region != faulted {
		return
	}
	for _, f := range r.feeds {
		if f.stream != nil {
			f.life.End()
		}
	}
}

// proxyHung plays the mutant hangHoldsAll.
func (r *router) proxyHung() {
	if r.world.mutant == hangHoldsAll && r.heldUntil == 0 {
		r.heldUntil = r.world.Now() + 5*time.Second
	}
}

func (m Mutant) sharesQueueOf(server string) bool {
	return m == sharedGlobalQueue && strings.HasPrefix(server, "global") || m == sharedRouterQueue && strings.HasPrefix(server, "router")
}
