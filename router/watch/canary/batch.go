package canary

import "github.com/firebreak-dev/firebreak/internal/fleet"

const maxBatchRows = 1000 // a batch takes no further app of a region that has so many rows in it

// fill gives an idle proxy its next batch: all new changes that are for it, or changes that were
// tried before. Those are all apps with which it has crashed, or else one app. The two kinds take turns.
func (c *Core) fill(w *watcher) {
	if !w.isIdle() || c.off {
		return
	}
	var fresh, again, retries []*topic
	rows := map[fleet.Region]int{}
	ping := len(w.has) > 0 // it has got rows early
	brakes := c.brakes("")
	brakesAtHome := w.Home != "" && c.brakes(w.Home)
	for _, t := range c.active {
		if _, watches := w.topics[t]; !watches || len(t.rows) == 0 {
			continue
		}
		switch tr := t.trial; {
		case tr == nil:
			if (t.first == w || t.first == nil && t.group != nil && t.group(w)) && rows[t.Region] < maxBatchRows {
				fresh, rows[t.Region] = append(fresh, t), rows[t.Region]+len(t.rows)
			}
		case tr.due == never || !tr.may(w):
		case tr.isOther(w) && (t.isHome(w) && brakesAtHome || !t.isHome(w) && brakes):
		case w.provenAt < tr.due: // it may have died with the first
			ping = true
		case tr.mayRetry(w):
			retries = append(retries, t)
		case again == nil || t.isHome(w) && !again[0].isHome(w): // alone, so that a bad app takes no other with it
			again = []*topic{t}
		}
	}
	if retries != nil {
		again = retries
	}
	w.repeats = again != nil && len(w.has) == 0 && (!w.repeats || len(fresh) == 0)
	if w.repeats {
		fresh = again
	}
	for _, t := range fresh {
		c.give(w, t)
	}
	if len(fresh) > 0 || ping {
		c.ask(w)
	}
}

// give adds a topic to the batch of a proxy. The second proxy gets what the first one got.
func (c *Core) give(w *watcher, t *topic) {
	tr := c.beginTrial(t, t.isHome(w))
	c.noteReserve(t, w)
	tr.survived = false
	if tr.isOther(w) {
		tr.others, tr.working = tr.others+1, max(tr.working, c.countWorking(""))
		tr.workingAtHome = max(tr.workingAtHome, c.countWorking(t.Region))
	}
	if tr.tries != 1 || t.forgot {
		tr.rows, tr.holders, t.forgot = t.newest(), nil, false
	}
	if tr.tries < 2 || t.hasChanged(tr.suspects) {
		tr.suspects = tr.rows
	}
	tr.saved = nil
	retry := tr.mayRetry(w)
	if retry {
		tr.retry = retryUsed
	} else {
		tr.tries++
	}
	tr.triedAt = c.now
	tr.aloneAt = c.now
	tr.due = never
	t.addHolder(w)
	w.has[len(w.has)-1].retry = retry
	w.unsent.Changes = append(w.unsent.Changes, tr.rows)
	c.reviewBy(c.now + secondAfter)
	c.issueVerdictsSoon()
}

// brakes reports whether rule 4 has lost a quarter of the proxies. A proxy that is back or
// replaced, under any name, is not lost. With a home, only its trials and proxies count.
func (c *Core) brakes(home fleet.Region) bool {
	tried, before := 0, 0
	for _, t := range c.active {
		switch tr := t.trial; {
		case tr == nil:
		case home == "":
			tried += tr.others
			before = max(before, tr.working)
		case home == tr.home:
			tried += tr.others
			before = max(before, tr.workingAtHome)
		}
	}
	return tried > 0 && 4*min(tried, before-c.countWorking(home)) >= before
}

// countWorking counts the proxies that work, without those that rule 4 is trying. An empty home
// means all proxies.
func (c *Core) countWorking(home fleet.Region) (n int) {
	for _, w := range c.watchers { // in any order
		risked := len(w.has) == 1 && w.has[0].topic.trial != nil && w.has[0].topic.trial.tries > 2
		counts := home == "" && w.Part != AtHome || home != "" && w.Home == home && w.Part != Abroad
		if counts && c.works(w) && !risked {
			n++
		}
	}
	return n
}
