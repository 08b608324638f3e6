package alarm

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Limits of what one process can put into the alarms.
const (
	MaxFindings        = 64
	maxClusterFindings = 2000 // of all processes of a region or role
	maxArgs            = 16   // of one finding
	maxTextBytes       = 2000 // of one argument
)

func clip(text string) string {
	if len(text) <= maxTextBytes {
		return text
	}
	return strings.ToValidUTF8(text[:maxTextBytes], "") + "…"
}

// finder collects the alarms of one call of Find.
type finder struct {
	Fleet
	clock     fleetClock
	before    map[string]Alarm     // by ID
	clusters  map[string][]Process // by cluster
	witnesses map[string]witnesses // by cluster
	findings  map[string]int       // alarms from findings so far, by cluster
	out       []Alarm
	index     map[string]int // in out, by ID
}

// Find returns one alarm for each thing that is wrong at each place. before is its result of
// the last time, or nil: alarms keep their begin, and outlast the silence of their place.
func Find(fleet Fleet, before []Alarm) []Alarm {
	fleet.Processes = slices.DeleteFunc(slices.Clone(fleet.Processes), func(p Process) bool { return p.Peers == Expired })
	f := &finder{Fleet: fleet, before: map[string]Alarm{}, clusters: map[string][]Process{}, witnesses: map[string]witnesses{}, findings: map[string]int{}, index: map[string]int{}}
	f.clock = fleetClockOf(fleet)
	for _, t := range before {
		f.before[t.ID] = t
	}
	for _, p := range f.Processes {
		name := p.cluster()
		f.clusters[name], f.witnesses[name] = append(f.clusters[name], p), f.witnesses[name].with(p)
	}
	f.addGlobal()
	for _, r := range f.Regions {
		f.addRegion(r)
	}
	for _, p := range f.Processes {
		f.addContact(p)
		f.addBrokenCheck(p)
		f.addReport(p)
		f.addHomeFallback(p)
	}
	if f.Observer.Role == RoleCommand {
		f.addReport(f.Observer)
	}
	f.keepStale(before)
	for _, name := range slices.Sorted(maps.Keys(f.clusters)) {
		f.addFlapping(f.clusters[name])
		f.addDuplicates(f.clusters[name])
	}
	f.addClocks()
	f.addCallers()
	f.link()
	return f.out
}

func (p Process) cluster() string { return cluster(p.Role, p.Region) }

// id returns the ID of an alarm of the process.
func (p Process) id(what string) string { return p.Role + ":" + p.Path() + ":" + what }

// contactID returns the ID that all alarms with reaching the process share, as one turns into
// another.
func (p Process) contactID() string { return p.id("contact") }

// add appends an alarm, unless its ID is there already. age is for how long it has lasted at
// least.
func (f *finder) add(t Alarm, age time.Duration) {
	if f.has(t.ID) {
		return
	}
	t.SinceMS = cmp.Or(f.before[t.ID].SinceMS, f.Now.Add(-max(0, age)).UnixMilli())
	t.AgeMS = max(1, f.Now.UnixMilli()-t.SinceMS)
	f.index[t.ID], f.out = len(f.out), append(f.out, t)
}

func (f *finder) has(id string) bool {
	_, ok := f.index[id]
	return ok
}

// alarmAt returns the alarm of a cause at a process.
func alarmAt(p Process, cause Cause, args Args) Alarm {
	r, _ := rowOf(cause)
	all := Args{}
	for _, name := range slices.Sorted(maps.Keys(args)) {
		if args[name] != "" && len(all) < maxArgs {
			all[clip(name)] = clip(args[name])
		}
	}
	all["place"] = p.Path()
	if cause == DiskUnwritable && p.Role == RoleRegion {
		all["region"] = p.Region
	}
	if r.Kind == Certificate {
		addRejoinArgs(all, p)
	}
	t := New(cause, []string{p.Path()}, all)
	t.ID, t.Role, t.Region = p.id(string(cmp.Or(r.Becomes, cause))), p.Role, p.Region
	for _, name := range r.Subject {
		t.ID += ":" + all[name]
	}
	return t
}

// addReport adds what a process says is wrong with it. Of a silent process it adds only that its
// certificate has expired.
func (f *finder) addReport(p Process) {
	if !p.Answers {
		if p.CertificateEnds > 0 && f.clock.now.UnixMilli() > p.CertificateEnds {
			f.add(alarmAt(p, CertificateExpired, expiryArgs(p.Report.Facts.GetCertificate(), p.CertificateEnds)), f.clock.now.Sub(time.UnixMilli(p.CertificateEnds)))
		}
		return
	}
	if !p.Report.Ready {
		t := alarmAt(p, NotReady, Args{"reason": strings.TrimSuffix(p.Report.Because, ".")})
		t.Follows = f.unreadinessFollows(p)
		f.add(t, 0)
	}
	if p.Report.NoGlobal {
		f.add(alarmAt(p, NoGlobal, nil), 0)
	}
	findings := f.clock.findingsOf(p)
	for i, a := range findings[:min(len(findings), MaxFindings, maxClusterFindings-f.findings[p.cluster()])] {
		t := fromFinding(p, a)
		if f.has(t.ID) {
			t.ID += ":" + strconv.Itoa(i)
		}
		f.findings[p.cluster()]++
		f.add(t, 0)
	}
}

// fromFinding returns the alarm of a process's own finding. A region node speaks only of its region,
// so that it cannot offer a command that harms another one.
func fromFinding(p Process, a Finding) Alarm {
	if a.Cause == "" {
		return foreignAlarm(p, a)
	}
	if p.Role != RoleRegion {
		return alarmAt(p, a.Cause, a.Args)
	}
	args := maps.Clone(a.Args)
	if args["region"] != "" {
		args["region"] = p.Region
	}
	t := alarmAt(p, a.Cause, args)
	t.setSteps(slices.DeleteFunc(t.Steps, func(s Step) bool { return s.Host != "" && !strings.HasPrefix(s.Host, p.Region+"/") }))
	return t
}

// needContact are the kinds of alarms that say nothing about a process that does not answer.
var needContact = []Kind{Duplicate, ProxyBroken, HomeFallback}

// keepStale keeps the alarms of processes that do not answer.
func (f *finder) keepStale(before []Alarm) {
	silent := map[string]Process{}
	for _, p := range f.Processes {
		if !p.Answers {
			silent[p.id("")] = p
		}
	}
	for _, t := range before {
		p, ok := silent[t.place()]
		isOver := t.Kind == Flapping || t.Kind == Restarts && p.Quiet > CountWindow  // its peers still count deaths
		isOwn := strings.HasPrefix(t.ID, p.id(""))                                   // otherwise it concerns several processes
		isFalse := t.Cause == CertificateExpired && f.clock.rejectsValid(f.Observer) // addReport has added it if it is true
		if ok && isOwn && t.ID != p.contactID() && !isOver && !isFalse && !slices.Contains(needContact, t.Kind) {
			t.Stale, t.Follows = true, ""
			f.add(t, 0)
		}
	}
}
