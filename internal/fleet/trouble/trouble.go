// Package trouble derives the list of things that an operator has to repair from the status
// of all processes. Each cause appears once, however many processes are affected by it. Its
// text says what is affected, how to repair it, and last, which command would destroy data.
// The commands, the status page, alerts and events all use this list.
package trouble

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// Trouble is one thing that an operator has to repair.
type Trouble struct {
	Kind     Kind     `json:"kind"`
	Where    []string `json:"where"`                   // affected regions as "region NAME", and nodes as REGION/NAME
	AgeMS    int64    `json:"age_ms,omitempty"`        // how long it has lasted; zero if unknown
	SinceMS  int64    `json:"since_unix_ms,omitempty"` // when it began; zero if unknown
	What     string   `json:"what"`                    // the full text: effect, remedy, and Danger at the end
	Commands []string `json:"commands"`                // the commands in What that destroy nothing and run as printed
	Danger   string   `json:"danger,omitempty"`        // the end of What that names a destructive command; empty for none

	ID       string    `json:"id"`    // stays the same while the trouble lasts, also if it gets worse
	Cause    Cause     `json:"cause"` // empty for an alarm of another release
	Severity Severity  `json:"severity"`
	Title    string    `json:"title"` // a few words, and the places
	Text     string    `json:"text"`  // what is wrong and what that hurts: What without the steps
	Args     Args      `json:"args,omitempty"`
	Steps    []Step    `json:"steps"`
	Follows  string    `json:"follows,omitempty"` // ID of the trouble that it follows from
	Effects  []Trouble `json:"effects,omitempty"` // the troubles that follow from it; they have no effects of their own
}

// Uncovered reports whether a region or process is missing, so that answers are partial or
// the next failure does more harm.
func (t Trouble) Uncovered() bool {
	switch t.Kind {
	case RegionSilent, RegionUnknown, RegionUnreported, GlobalSilent, NodeSilent, RouterStarved:
		return true
	}
	return false
}

// finder collects the troubles of one call of Find.
type finder struct {
	processes []Process
	now       time.Time
	out       []Trouble

	down     map[string]bool // regions without any node that answers; "" is the global cluster
	degraded map[string]bool // regions with a missing node
}

// Find lists the troubles, the most severe first: no global node answers, silent regions,
// certificates, silent processes, and then the alarms of the processes themselves.
func Find(all []Process, now time.Time) []Trouble {
	f := &finder{processes: all, now: now, down: map[string]bool{}, degraded: map[string]bool{}}
	f.addGlobal()
	f.addRegions()
	ended := f.addCertificates()
	f.addMissing(ended)
	f.addAlarms(ended)
	for i, t := range f.out {
		if t.AgeMS > 0 {
			f.out[i].SinceMS = now.UnixMilli() - t.AgeMS
		}
		if t.Commands == nil {
			f.out[i].Commands = append([]string{}, Commands(strings.TrimSuffix(t.What, t.Danger))...)
		}
	}
	return f.out
}

// addTrouble appends a trouble. danger becomes the end of its text.
func (f *finder) addTrouble(kind Kind, where []string, ageMS int64, danger string, sentences ...string) {
	sentences = slices.DeleteFunc(append(sentences, danger), func(s string) bool { return s == "" })
	f.out = append(f.out, Trouble{Kind: kind, Where: where, AgeMS: ageMS, What: strings.Join(sentences, " "), Danger: danger})
}

// sinceText returns " since TIME" for a state that has lasted ageMS, or "" if that is
// unknown.
func (f *finder) sinceText(ageMS int64) string {
	if ageMS <= 0 {
		return ""
	}
	at := f.now.Add(-time.Duration(ageMS) * time.Millisecond).UTC()
	if f.now.Sub(at) > 18*time.Hour {
		return " since " + at.Format("January 2, 15:04 UTC")
	}
	return " since " + at.Format("15:04 UTC")
}

// addGlobal adds a trouble if no global node answers. Find then leaves out the alarms of
// routers and regions that only follow from it.
func (f *finder) addGlobal() {
	var names []string
	var age int64
	for _, p := range f.processes {
		switch {
		case p.FollowsGlobal, p.Role == "global" && (p.Answers || p.Denied):
			return
		case p.Role != "global":
		default:
			names = append(names, p.Name)
			if age == 0 || p.SilentMS > 0 && p.SilentMS < age {
				age = p.SilentMS
			}
		}
	}
	if len(names) == 0 {
		return
	}
	f.down[""] = true
	f.addTrouble(GlobalSilent, names, age, "",
		"No global node answers"+f.sinceText(age)+".",
		"Routers and edges go on with what they know. An app that comes to a region is not found from other regions, and no answer is complete.",
		startSentence("one", names))
}

// startSentence tells the operator which processes to start.
func startSentence(what string, names []string) string {
	if len(names) == 1 {
		return "Start " + names[0] + "."
	}
	return "Start " + what + ": " + JoinNames(names) + "."
}

// addRegions adds a trouble for each region that a router or global node does not cover.
func (f *finder) addRegions() {
	worst, by, covered := map[string]Region{}, map[string]string{}, []string{}
	for _, p := range f.processes {
		unlisted := slices.ContainsFunc(p.Alarms, func(a Alarm) bool { return a.Kind == GlobalUnlisted })
		for _, r := range p.Regions {
			if unlisted && r.NeverHeard {
				continue // the regions do not know this global node: its view of them says nothing
			}
			had, ok := worst[r.Name]
			if !ok || had.Covered && !r.Covered || !r.Covered && r.AgeMS > had.AgeMS {
				worst[r.Name], by[r.Name] = r, p.Role
			}
		}
	}
	names := make([]string, 0, len(worst))
	for name, r := range worst {
		names = append(names, name)
		if r.Covered {
			covered = append(covered, name)
		}
	}
	slices.Sort(names)
	slices.Sort(covered)
	for _, name := range names {
		if r := worst[name]; !r.Covered {
			f.addRegion(r, by[name], covered)
		}
	}
}

// addRegion adds the trouble of one region that is not covered, as seen by a process of the
// role by.
func (f *finder) addRegion(r Region, by string, covered []string) {
	where := []string{"region " + r.Name}
	if slices.ContainsFunc(f.processes, func(p Process) bool { return p.Region == r.Name && p.Answers }) {
		why := cmp.Or(f.reportAlarm(r.Name), r.Detail, "no gateway of it has confirmed them"+f.sinceText(r.AgeMS))
		f.addTrouble(RegionUnreported, where, r.AgeMS, "",
			"Region "+r.Name+" answers, and its reports do not reach the global nodes: "+strings.TrimSuffix(why, ".")+".", "An app that comes there is not found from other regions.")
		return
	}
	f.down[r.Name] = true
	hurt := ""
	switch {
	case r.OnlyApps == 1:
		hurt = "1 app runs only there."
	case r.OnlyApps > 1:
		hurt = fmt.Sprintf("%d apps run only there.", r.OnlyApps)
	}
	if r.LastMachines == 1 {
		hurt = strings.TrimSpace(hurt + " Edges go on with its last known machine.")
	} else if r.LastMachines > 1 {
		hurt = strings.TrimSpace(fmt.Sprintf("%s Edges go on with its %d last known machines.", hurt, r.LastMachines))
	}
	if len(covered) == 1 {
		hurt = strings.TrimSpace(hurt + " Region " + covered[0] + " is not touched.")
	} else if len(covered) > 1 {
		hurt = strings.TrimSpace(hurt + " Regions " + JoinNames(covered) + " are not touched.")
	}
	remedy := "Start its nodes."
	if len(r.Nodes) > 0 {
		remedy = startSentence("its nodes", r.Nodes)
	}
	if r.NeverHeard {
		f.addTrouble(RegionUnknown, where, r.AgeMS, "", "Region "+r.Name+" is not known yet: none of its nodes has answered this "+by+" since its start.",
			hurt, "If its nodes are down: "+remedy)
		return
	}
	if r.ReportsToGlobal {
		f.addTrouble(RegionSilent, where, r.AgeMS, "", "Region "+r.Name+" does not answer this router"+f.sinceText(r.AgeMS)+", and reports to the global nodes: the network between them is cut.",
			hurt, "Mend the network from this router to the gateways of "+r.Name+".")
		return
	}
	f.addTrouble(RegionSilent, where, r.AgeMS, "If the region is closed for good: "+fleet.Command("region", "remove", r.Name, "--force"),
		"Region "+r.Name+" is silent"+f.sinceText(r.AgeMS)+".", hurt, remedy)
}

// reportAlarm returns the alarm in which the region's own nodes say why their reports do
// not arrive, or "".
func (f *finder) reportAlarm(region string) string {
	for _, p := range f.processes {
		for _, a := range p.Alarms {
			if p.Region == region && a.Kind == RegionUnreported {
				return a.Text
			}
		}
	}
	return ""
}

// missing returns the processes that do not answer and the dead members. It leaves out
// nodes of regions that are down as a whole, and members that were stopped or are being
// drained.
func (f *finder) missing() (out []Missing) {
	for _, p := range f.processes {
		if !p.Answers {
			out = append(out, Missing{Role: p.Role, Region: p.Region, Name: p.Name, ageMS: cmp.Or(p.SilentMS, f.deadFor(p)), ends: p.CertificateEnds, err: cmp.Or(p.Error, "no answer"), denied: p.Denied})
		}
	}
	return slices.DeleteFunc(append(out, MissingMembers(f.processes)...), func(m Missing) bool {
		return m.Role != "router" && f.down[m.Region] || m.err == "" && m.State != "dead"
	})
}

// deadFor returns for how long other members have missed a process, or zero if none does.
func (f *finder) deadFor(gone Process) (ageMS int64) {
	for _, p := range f.processes {
		for _, m := range p.Members {
			if p.Role == gone.Role && p.Region == gone.Region && m.Node == gone.Name && m.State != "alive" {
				ageMS = max(ageMS, m.AgeMS)
			}
		}
	}
	return ageMS
}

// addMissing adds a trouble for each missing process. ended has the processes whose expired
// certificate explains it.
func (f *finder) addMissing(ended map[string]bool) {
	for _, m := range f.missing() {
		path := NodePath(m.Region, m.Name)
		if ended[path] {
			continue
		}
		if m.denied {
			f.addTrouble(NodeDenied, []string{path}, 0, "", path+" runs, and may not be asked by you: "+m.err+".")
			continue
		}
		f.degraded[m.Region] = f.degraded[m.Region] || m.Role == "region"
		silent := path + " is silent" + f.sinceText(m.ageMS) + "."
		if m.err != "" && m.err != "no answer" {
			silent = path + " does not answer" + f.sinceText(m.ageMS) + ": " + strings.TrimSuffix(m.err, ".") + "."
		}
		switch m.Role {
		case "global":
			f.addTrouble(NodeSilent, []string{path}, m.ageMS, f.evictSentence(m), "Global node "+silent, "The other global nodes go on.", "Start "+path+".")
		case "router":
			f.addTrouble(NodeSilent, []string{path}, m.ageMS, "", "Router "+silent, "Edges go on with the other routers that they know.", "Start "+path+"; if it is gone for good, take it out of 'routers' in the configuration files of the others.")
		default:
			f.addTrouble(NodeSilent, []string{path}, m.ageMS, f.evictSentence(m), "Node "+silent, "Its machines get traffic only where no other can.", "Start "+path+".")
		}
	}
}

// evictSentence returns the command that removes a host that will not come back, or "" if
// no node is there to run it.
func (f *finder) evictSentence(m Missing) string {
	i := slices.IndexFunc(f.processes, func(p Process) bool { return p.Answers && p.Role == m.Role && p.Region == m.Region })
	if i < 0 {
		return ""
	}
	name := m.Name
	if f.processes[i].NodeFlag == "" {
		name = NodePath(m.Region, m.Name)
	}
	return "If its host is gone for good: " + fleet.Command("worker", "evict", name) + f.processes[i].NodeFlag
}

// addAlarms adds the processes' own alarms, one trouble per text, except for those that an
// earlier trouble explains.
func (f *finder) addAlarms(ended map[string]bool) {
	place := map[string]int{} // index in f.out by text
	for _, p := range f.processes {
		alarms := Alarms{}
		if p.Answers && !p.Ready && (p.NotReadyReason != "" || len(p.Alarms) == 0) {
			alarms.Add(NodeUnready, strings.TrimSuffix("not ready: "+p.NotReadyReason, ": "))
		}
		for _, a := range append(alarms, p.Alarms...) {
			if f.explained(p, a, ended) {
				continue
			}
			i, ok := place[a.Text]
			if !ok {
				i = len(f.out)
				place[a.Text] = i
				f.out = append(f.out, Trouble{Kind: a.Kind, What: a.Text})
				if p.Role == "edge" { // any client can report, so its text is never offered as a command
					f.out[i].Commands = []string{}
				}
			}
			if at := NodePath(p.Region, p.Name); !slices.Contains(f.out[i].Where, at) {
				f.out[i].Where = append(f.out[i].Where, at)
			}
		}
	}
}

// explained reports whether an alarm only follows from a trouble that is already in the
// list.
func (f *finder) explained(p Process, a Alarm, ended map[string]bool) bool {
	switch a.Kind {
	case GlobalSilent:
		return f.down[""]
	case Certificate:
		return ended[NodePath(p.Region, p.Name)]
	case NodeMissed:
		return f.degraded[p.Region]
	case RegionUnreported:
		return slices.ContainsFunc(f.out, func(t Trouble) bool { return t.Kind == RegionUnreported && t.Where[0] == "region "+p.Region })
	}
	return false
}
