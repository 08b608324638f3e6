package alarm

import "slices"

// timeoutKinds are the alarms that an observer finds if it cannot ask, and those that nodes find
// that share its starved host.
var timeoutKinds = []Kind{
	RegionSilent, RegionUnknown, RegionUnreported, RegionStale, GlobalSilent, NodeSilent, NodeUnreachable, NodeDenied,
	EdgeSilent, NodeUnready, NodeMissed, Alone, Flapping, SlowDisk, ProxyBroken,
}

// link sets for each alarm the root that it follows from.
func (f *finder) link() {
	here, near := map[string][]int{}, map[string][]int{}
	for i, t := range f.out {
		if !f.has(t.Follows) {
			f.out[i].Follows = ""
		}
		if t.Severity != Notice && (!t.Stale || t.explainsSilence()) {
			here[t.place()+string(t.Kind)] = append(here[t.place()+string(t.Kind)], i)
			near[t.cluster()+string(t.Kind)] = append(near[t.cluster()+string(t.Kind)], i)
		}
		if t.Cause == ClockRejects { // it has the effects of an expired certificate
			here[t.place()+string(Certificate)] = append(here[t.place()+string(Certificate)], i)
		}
	}
	for i, t := range f.out {
		r := t.row()
		if t.Stale && !t.explainsSilence() {
			// Until a silent process gets a contact alarm, its stale alarms follow their previous root.
			f.follow(i, t.place()+"contact", f.before[t.ID].Follows)
		}
		for _, kind := range r.FollowsHere {
			f.followAny(i, here[t.place()+string(kind)])
		}
		for _, kind := range r.FollowsNear {
			f.followAny(i, near[t.cluster()+string(kind)])
			if kind == GlobalSilent || kind == GlobalUnlisted { // they concern every region
				f.followAny(i, near[RoleGlobal+string(kind)])
			}
		}
	}
	f.blameClocks()
	f.blameHolds()
	f.blameExpiredPeers()
	f.blameGlobal()
	f.blameObserver()
	for i, t := range f.out {
		if t.Follows != "" {
			f.out[i].Follows = f.out[f.root(i)].ID
		}
	}
}

// explainsSilence reports whether an alarm is still the cause when its process does not answer.
func (a Alarm) explainsSilence() bool {
	return a.Kind == Reseed || a.Kind == Restarts || a.Cause == ClockRejects
}

func (a Alarm) place() string { return a.Role + ":" + a.Where[0] + ":" }

// row returns the row of an alarm. A finding without a cause gets the first row of its kind.
func (a Alarm) row() Row {
	if r, ok := rowOf(a.Cause); ok {
		return r
	}
	if i := slices.IndexFunc(table, func(r Row) bool { return r.Kind == a.Kind }); i >= 0 {
		return table[i]
	}
	return Row{Severity: Warning}
}

// follow makes a root follow the first of some alarms that exists.
func (f *finder) follow(i int, ids ...string) {
	for _, id := range ids {
		if j, ok := f.index[id]; ok {
			f.followAny(i, []int{j})
		}
	}
}

// followAny makes a root follow the first candidate that does not follow from it.
func (f *finder) followAny(i int, candidates []int) {
	for _, j := range candidates {
		if f.out[i].Follows != "" {
			return
		}
		if f.root(j) != i {
			f.out[i].Follows = f.out[j].ID
		}
	}
}

func (f *finder) root(i int) int {
	for f.out[i].Follows != "" {
		i = f.index[f.out[i].Follows]
	}
	return i
}

// blameExpiredPeers makes a node that is not ready follow the expired certificate of a peer, if
// its region has lost so many nodes that no majority is left.
func (f *finder) blameExpiredPeers() {
	for i, t := range f.out {
		if t.Cause != NotReady || t.Role != RoleRegion || t.Follows != "" {
			continue
		}
		nodes := f.clusters[t.cluster()]
		dead := 0
		var expired []int
		for _, p := range nodes {
			if p.Peers != Dead {
				continue
			}
			dead++
			if j, ok := f.expiryOf(p); ok {
				expired = append(expired, j)
			}
		}
		if 2*dead >= len(nodes) {
			f.followAny(i, expired)
		}
	}
}

// expiryOf returns the index of the alarm that the certificate of a process has expired.
func (f *finder) expiryOf(p Process) (int, bool) {
	i, ok := f.index[p.id(string(CertificateExpired))]
	return i, ok && f.out[i].Cause == CertificateExpired // the earlier warning has the same ID
}

// blameGlobal makes the alarms that need a global node follow from those of the global nodes, if
// none of them serves.
func (f *finder) blameGlobal() {
	if slices.ContainsFunc(f.clusters[RoleGlobal], func(p Process) bool { return p.Answers && p.Report.Ready }) {
		return
	}
	var causes []int
	for i, t := range f.out {
		if t.Role == RoleGlobal && t.Follows == "" && t.Severity != Notice && t.Kind != Renewal {
			causes = append(causes, i)
		}
	}
	for i, t := range f.out {
		if t.Role == RoleRouter && t.Kind == GlobalSilent || t.Cause == RegionNotReporting || t.Kind == Renewal {
			f.followAny(i, causes)
		}
	}
}

// blameObserver makes the silence of others follow from the observer's own alarm, if it is
// starved, its certificate has expired, or its clock makes it reject others. Likewise if it asks a revoked process.
func (f *finder) blameObserver() {
	doubtful := func(t Alarm) bool {
		return t.Follows == "" && (slices.Contains(timeoutKinds, t.Kind) || t.Cause == ClockApart && t.Role == RoleEdge)
	}
	if f.Starved && slices.ContainsFunc(f.out, doubtful) {
		f.add(alarmAt(f.Observer, Starved, nil), 0)
	}
	causes := []string{f.Observer.id(string(Starved)), f.revokedInformant()}
	if i, ok := f.expiryOf(f.Observer); ok {
		causes = append(causes, f.out[i].ID)
	}
	if f.clock.rejectsValid(f.Observer) {
		causes = append(causes, f.Observer.id(string(ClockApart)))
	}
	for i, t := range f.out {
		if doubtful(t) {
			f.follow(i, causes...)
		}
	}
}
