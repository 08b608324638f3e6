package sim

import (
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
)

const pageByPage memstore.Mutant = "a small answer is applied page by page"

// inParts reports whether all answers of a run count as too large for one transaction. The rules
// about the order of pages matter only then, so runs with a mutant are among them.
func (o Options) inParts() bool { return o.Seed%3 == 0 || o.Mutant != "" }

// transactionsAreWhole checks that a replica with one shared row of a transaction has all other
// rows of it, or later versions. BEFORE checks the same from the owned rows. It allows the known
// limits: answers in parts, repairs, and the owned rows of a node that has lost its disk or
// was evicted.
func transactionsAreWhole(v *view) error {
	m, f := v.replica.history, v.replica.fleet
	if f.opts.inParts() && f.opts.Mutant != pageByPage || m.damaged || f.counts().Repairs > 0 {
		return nil
	}
	for _, c := range m.pushed {
		at, n := c.Position(), c.Incarnation.Node
		var shown, missing *record.Record
		for i, r := range c.Records {
			switch has := v.shared[place{r.Table, r.Key}]; {
			case r.Kind == record.Owned:
				if v.have.At(n).Before(at) && !v.countsAsEvicted(at) && !m.author(n).lost {
					missing = &c.Records[i]
				}
			case has.at == at:
				shown = &c.Records[i]
			case record.Wins(r.Rank(at), has.rank) && !v.covers(at) && !m.aside[dot{place{r.Table, r.Key}, at}]: // if it is covered, LATEST checks the row
				missing = &c.Records[i]
			}
		}
		if shown != nil && missing != nil {
			return fmt.Errorf("%s has row %q of %v, and not row %q", v.replica.ID(), shown.Key, at, missing.Key)
		}
	}
	return nil
}

// countsAsEvicted reports whether the writer of a changeset was evicted here, or at the peer whose
// vector this replica has taken. That peer has then forgotten the writer.
func (v *view) countsAsEvicted(at record.Position) bool {
	_, listed := v.have.Nodes[at.Incarnation.Node]
	forgotten := !listed && record.Sequence(at.Incarnation.Boot) < v.have.Shared[record.Incarnation{}]
	return forgotten || v.have.At(at.Incarnation.Node).Evicted()
}
