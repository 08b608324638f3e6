//go:build integration

package threats

import (
	"strings"
	"testing"
)

// scenarios are named in claims, which make test checks without compiling them.
var scenarios = map[string]func(*fleet){
	"aNodeStaysInItsRegion":               aNodeStaysInItsRegion,
	"aNodeHidesNoForeignMachine":          aNodeHidesNoForeignMachine,
	"aNodeTakesNothingOfAHome":            aNodeTakesNothingOfAHome,
	"aNodeWritesOnlyItsOwnValidRows":      aNodeWritesOnlyItsOwnValidRows,
	"aFloodStopsNoPeer":                   aFloodStopsNoPeer,
	"namesNeedAGrant":                     namesNeedAGrant,
	"everyProcessRefusesARevokedOperator": everyProcessRefusesARevokedOperator,
	"aGlobalNodeForgesNoRevocation":       aGlobalNodeForgesNoRevocation,
	"aGlobalNodeAddsNoCAOrOperator":       aGlobalNodeAddsNoCAOrOperator,
}

func TestEveryCannotHolds(t *testing.T) {
	shared := newFleet(t)
	for _, c := range claims {
		if c.test != "" {
			t.Run(strings.Join(strings.Fields(c.text)[1:4], " "), func(t *testing.T) {
				f := *shared
				f.t = t
				scenarios[c.test](&f)
			})
		}
	}
}
