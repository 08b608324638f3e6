package watch

import (
	"maps"
	"slices"
)

// view is how one subscriber's machines of an app differ from the survived ones. A machine is
// in at most one of its maps, and only during its trial.
type view struct {
	ahead    map[Key]version // it has a later version
	awaited  map[Key]bool    // it has got no version, and its first list waits for one; true if it has one of an earlier stream
	kept     map[Key]bool    // it has got no version, and the machine is held: it keeps what it has
	deferred bool            // its status and Synced wait until nothing is awaited
}

func (it *interest) view(sub Subscriber) *view {
	v := it.views[sub]
	if v == nil {
		if it.views == nil {
			it.views = map[Subscriber]*view{}
		}
		v = &view{}
		it.views[sub] = v
	}
	return v
}

func put[V any](m *map[Key]V, k Key, value V) {
	if *m == nil {
		*m = map[Key]V{}
	}
	(*m)[k] = value
}

func (v *view) await(k Key, hasOne bool) { put(&v.awaited, k, hasOne) }

// lead gives the subscriber a version, unless it has that or a later one.
func (v *view) lead(k Key, to version) {
	if v.ahead[k].number < to.number {
		v.catchUp(k, to.number)
		put(&v.ahead, k, to)
	}
}

// catchUp drops what is special about a machine, as all subscribers get a version of it.
func (v *view) catchUp(k Key, number uint64) {
	delete(v.awaited, k)
	delete(v.kept, k)
	if v.ahead[k].number <= number {
		delete(v.ahead, k)
	}
}

// takeBack returns the subscriber to the survived version. If that is a cached one, the
// subscriber goes without the machine until the trial ends.
func (v *view) takeBack(k Key, t *trial) {
	if had, ok := v.ahead[k]; ok && !had.own {
		if delete(v.ahead, k); t.survived.cached {
			v.await(k, false)
		}
	}
}

// giveUp ends the wait for a machine that is held.
func (v *view) giveUp(k Key, base version) {
	if _, ok := v.awaited[k]; ok {
		if delete(v.awaited, k); base.machine == nil {
			put(&v.kept, k, true)
		}
	}
}

// sight is what a subscriber should have of a machine.
type sight struct {
	version
	awaited, kept bool
	hasOne        bool // the router has given it no version, but it may have one
}

// baseOf returns the version of a machine for a subscriber that is not ahead.
func (r *Region) baseOf(t *trial, sub Subscriber) version {
	switch r.outboxes[sub].role {
	case Answering:
		return t.survived
	case Exposed:
		return t.newest
	}
	return t.shown
}

// sightOf returns what a subscriber should have of a machine.
func (r *Region) sightOf(it *interest, k Key, sub Subscriber) sight {
	if t := it.trials[k]; t != nil {
		return r.seenBy(it, k, t, sub)
	}
	return sight{version: version{machine: it.machines[k].machine}}
}

// seenBy returns what a subscriber should have of a machine that has, or just had, a trial.
func (r *Region) seenBy(it *interest, k Key, t *trial, sub Subscriber) sight {
	if v := it.views[sub]; v != nil {
		if ahead, ok := v.ahead[k]; ok {
			return sight{version: ahead}
		}
		if hasOne, ok := v.awaited[k]; ok {
			return sight{awaited: true, hasOne: hasOne}
		}
		if v.kept[k] {
			return sight{kept: true, hasOne: true}
		}
	}
	return sight{version: r.baseOf(t, sub)}
}

// amend calls edit, which changes a trial or the views of it, and queues the machine for the
// subscribers that should then have another version.
func (r *Region) amend(it *interest, k Key, t *trial, edit func()) {
	before := r.sights[:0]
	for _, sub := range it.subscribers {
		before = append(before, r.seenBy(it, k, t, sub))
	}
	missing, unshown := it.missing, it.unshown
	it.count(t, -1)
	edit()
	it.count(t, +1)
	for i, sub := range it.subscribers {
		was, is := before[i], r.seenBy(it, k, t, sub)
		if is.machine != was.machine || is.kept != was.kept || was.hasOne && !is.hasOne {
			r.touch(it, sub).add(k, goneChange(is.ended))
		}
		if it.missing != missing {
			r.touch(it, sub).status = true
		}
		if (len(it.trials) == 0 || it.unshown < unshown) && r.isCurrent(it, sub) {
			r.touch(it, sub) // for the position
		}
		r.releaseList(it, sub)
	}
	clear(before)
	if r.sights = before; len(it.trials) == 0 {
		it.trials, it.views = nil, nil // a first list makes them large
	}
}

// touch returns a subscriber's events of an app, and wakes it.
func (r *Region) touch(it *interest, sub Subscriber) *pendingApp {
	r.toWake[sub] = struct{}{}
	return r.outboxes[sub].app(it.app)
}

// isCurrent reports whether a subscriber gets the newest version of every machine of an app.
func (r *Region) isCurrent(it *interest, sub Subscriber) bool {
	role := r.outboxes[sub].role
	return len(it.trials) == 0 || role == Exposed || role == Silent && it.unshown == 0
}

// joinTrials makes a new subscriber wait for the machines on trial of which there is no good
// version for it. A list without them would make it drop machines that it has from another router.
// hasOne says that it keeps all it has.
func (r *Region) joinTrials(it *interest, sub Subscriber, keys []Key, hasOne bool) {
	for _, k := range keys {
		t := it.trials[k]
		if base := r.baseOf(t, sub); base.number < t.newest.number && (base.machine == nil || base.cached) {
			if it.view(sub).await(k, hasOne); t.held {
				it.view(sub).giveUp(k, base)
			}
		}
	}
}

// deferList reports whether a subscriber's first list waits for trials. If so, releaseList
// queues its status and Synced later.
func (it *interest) deferList(sub Subscriber) bool {
	v := it.views[sub]
	if v == nil || len(v.awaited) == 0 {
		return false
	}
	v.deferred = true
	return true
}

func (r *Region) releaseList(it *interest, sub Subscriber) {
	if v := it.views[sub]; v != nil && v.deferred && len(v.awaited) == 0 {
		d := r.touch(it, sub)
		v.deferred, d.status, d.synced = false, true, it.complete && r.Live()
	}
}

// trialKeys returns the machines on trial, sorted.
func (it *interest) trialKeys() []Key { return slices.SortedFunc(maps.Keys(it.trials), compareKeys) }

// allKeys returns the machines that exist or are on trial, sorted.
func (it *interest) allKeys() []Key {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(it.machines)), maps.Keys(it.trials))
	slices.SortFunc(keys, compareKeys)
	return slices.Compact(keys)
}
