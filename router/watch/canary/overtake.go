package canary

import (
	"cmp"
	"slices"
)

// mayOvertake reports whether a change may pass before the other untried rows of its topic. It may
// not while one of them could replace its machine, or a proxy would have neither of the two. Once
// the topic waits, that replacement may never pass.
func (t *topic) mayOvertake() bool {
	return t.waits || !t.hasReplacement()
}

func (t *topic) hasReplacement() bool {
	return t.hasRow(func(ch *Change) bool { return ch.Serves && !ch.Reverts })
}

// expectsReplacement reports whether a replacement is behind a proxy that may only be slow.
func (c *Core) expectsReplacement(t *topic) bool {
	since := t.since
	if tr := t.trial; tr != nil {
		if !slices.ContainsFunc(tr.holders, func(w *watcher) bool { return w.holds(t) }) {
			return false
		}
		since = max(since, tr.beganAt)
	}
	return t.hasReplacement() && !c.reached(since+TroubleAfter)
}

// passReverts passes the rows that are back at a passed version. The trial of the others goes on.
// The end of a machine that never passed is such a row. It waits for a slow canary, which may be about to
// pass that machine in place of another.
func (c *Core) passReverts(t *topic) {
	if !t.hasReverts || !t.mayOvertake() || c.expectsReplacement(t) {
		return
	}
	t.hasReverts = false
	reverts := t.selectRows(func(ch *Change) bool { return ch.Reverts })
	c.export(t, reverts)
	for _, ch := range reverts {
		delete(t.rows, ch.name())
		t.forgot = true
	}
}

// servingFirst sorts the changes that a proxy gets together. It may install after any of them, so
// a replacement must arrive before the machine that it replaces is gone.
func servingFirst(a, b Change) int { return a.compareServingFirst(&b) }

func (ch *Change) compareServingFirst(other *Change) int {
	switch {
	case ch.Serves == other.Serves:
		return cmp.Compare(ch.Version, other.Version)
	case ch.Serves:
		return -1
	}
	return 1
}

func oldestFirst(a, b Change) int { return cmp.Compare(a.Version, b.Version) }
