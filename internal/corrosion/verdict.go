package corrosion

import (
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// rowPair is one row as both sides have it now, and as they last agreed on it.
type rowPair struct {
	key            key
	source, target storedRow
	agreed         agreement // read before the rows
}

func (r rowPair) equal() bool {
	return slices.EqualFunc(r.source.cells, r.target.cells, record.Value.Equal)
}

// selected reports whether the row passes the filter on either side.
func (r rowPair) selected() bool { return r.source.inFilter || r.target.inFilter }

// movedOut reports whether the source's change takes the row out of the filter.
func (r rowPair) movedOut() bool {
	return r.target.inFilter && !r.source.inFilter && r.source.cells != nil
}

// verdict is what a follower does with a row.
type verdict int

const (
	leaveRow verdict = iota
	agreeRow         // the sides are equal: record that
	copyRow          // the target's row is the older one: make it the source's
	keepRow          // the target's row may be the newer one: keep it, and name it
)

// judge decides about a row by a three-way comparison. If overwrite is set, the source wins.
func (r rowPair) judge(back, overwrite bool) verdict {
	a := r.agreed
	switch {
	case r.equal() && a.sending && !back && !overwrite && r.source.digest != a.sent:
		return leaveRow // another follower's write may still reach Corrosion
	case r.equal() && (a.sending || a.row != r.source.digest):
		return agreeRow
	case r.equal() || !r.selected():
		return leaveRow
	case back && r.foreign():
		return keepRow
	case overwrite, back && a.has(r.target.digest), !back && !a.sending && a.row == r.target.digest:
		return copyRow
	}
	return keepRow
}

// foreign reports whether the target has the row outside of the filter.
func (r rowPair) foreign() bool { return r.target.cells != nil && !r.target.inFilter }

// onlyThisRow ends advice to use --overwrite, which would also undo writes that are still on their way.
const onlyThisRow = ". If you use --overwrite, limit it to this row with --tables and --where"

// whyKept explains a keepRow, and names the remedy.
func (p pair) whyKept(r rowPair) string {
	source, target, opposite := p.from.db, p.to.db, "--to"
	if p.back {
		opposite = "--from"
	}
	what := "changed"
	switch {
	case r.target.cells == nil:
		what = "deleted"
	case r.agreed.row == 0:
		what = "inserted"
	}
	switch {
	case p.back && r.foreign():
		return fmt.Sprintf("it does not match --where there, so it belongs to another writer. Delete it in %v, or have that writer change it to match --where", source)
	case r.agreed.row == inDoubt:
		return fmt.Sprintf("only one side had it when the node had no record of which rows were equal, so the other may have deleted it. "+
			"Delete it, or let %v win with --once --overwrite%s", source, onlyThisRow)
	case r.source.digest == r.agreed.row && !r.agreed.sending:
		return fmt.Sprintf("it was %s there. Run with %s to copy that change to %v, or with --once --overwrite to undo it%s", what, opposite, source, onlyThisRow)
	}
	return fmt.Sprintf("it may be newer than the row in %v. Make the two rows equal, or let %[1]v win with --once --overwrite. Alternatively, run with %s --once --overwrite to let %v win%s",
		source, opposite, target, onlyThisRow)
}
