package claim_test

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
)

// ascending begins with the unknown position.
var ascending = []claim.Position{{}, {Boot: 1}, {Boot: 1, Sequence: 1}, {Boot: 1, Sequence: 900}, {Boot: 2, Sequence: 1}}

func TestPositionsAreOrderedByBootAndThenBySequence(t *testing.T) {
	for i, p := range ascending {
		for j, q := range ascending {
			if got := p.Before(q); got != (i < j) {
				t.Errorf("%v is before %v: %v", p, q, got)
			}
			if got := p.Later(q); got != ascending[max(i, j)] {
				t.Errorf("the later of %v and %v is %v", p, q, got)
			}
		}
	}
}

func TestOnlyAKnownPositionIsSentAndEachReadsBack(t *testing.T) {
	for i, p := range ascending {
		if known := i > 0; p.IsKnown() != known || (p.Proto() != nil) != known {
			t.Errorf("%v is known: %v, and is sent as %v", p, p.IsKnown(), p.Proto())
		}
		if got := claim.PositionOf(p.Proto()); got != p {
			t.Errorf("%v reads back as %v", p, got)
		}
	}
}
