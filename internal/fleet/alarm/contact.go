package alarm

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

const (
	// noticeWithin is the time in which the peers of a process notice its death. Until then it
	// proves nothing that they take it for alive.
	noticeWithin = 20 * time.Second
	// connectWithin is the time in which a process that has started is connected with its peers,
	// and a router with its edges.
	connectWithin = 15 * time.Second
)

// addContact adds an alarm if a process does not answer, or if not everybody reaches it.
func (f *finder) addContact(p Process) {
	cause := f.contactCause(p)
	if cause == "" {
		return
	}
	switch {
	case f.willExpire(p):
		cause = HostVanished
	case cause == NodeNotReached && p.Reach == Stalled:
		cause = NodeStalls
	case p.LockedOut && slices.Contains([]Cause{NodeStopped, NodeDown, NodeQuiet, NeverStarted}, cause):
		cause = NodeLockedOut
	}
	args := Args{
		"observer": f.observerName(), "address": p.Address, "error": strings.TrimSuffix(p.Error, "."),
		"gossip": p.Report.Facts.GetGossip().GetAddress(),
	}
	if p.Reach == Stalled {
		args["stalled"] = p.Address
	}
	switch {
	case p.Role == RoleRegion && (cause == NodeRevoked || cause == NodeLockedOut): // its machines get no traffic
		args["worker"] = p.Name
	case p.Role == RoleRegion:
		args["worker"] = p.Name
		if f.isSilent(p.Region) {
			args["silent"] = p.Region
		} else {
			args["backup"] = p.Name
			args["answering"] = p.Region
		}
	case p.Name != p.Address:
		args[p.Role] = p.Name
	case f.Observer.Role == RoleRouter:
		args["configured"] = p.Address
	case p.Role == RoleRouter:
		args["context"] = p.Address
	}
	if p.Role == RoleGlobal && p.Peers == "" && f.Observer.Role == RoleRouter && f.witnesses[RoleGlobal].address != "" {
		args["unlisted"] = args[RoleGlobal]
	}
	age := p.Quiet
	if !p.Answers {
		f.addTakeOutArgs(args, p)
		f.addHomeArgs(args, p)
		if !p.Heard() {
			age = max(age, p.PeersAge)
		}
	}
	switch {
	case cause == EdgeRevoked && p.ShortLived:
		args["short_lived"] = p.Name
	case cause == EdgeRevoked:
		args["permanent"] = p.Name
	case cause == NodeLockedOut:
		addRejoinArgs(args, p)
	case cause == NodeRefuses && f.Observer.Role == RoleCommand && !p.Socket:
		args["own"] = "your certificate"
	}
	t := alarmAt(p, cause, args)
	t.ID = p.contactID()
	if !p.Answers && cause != EdgeRevoked && cause != NodeLockedOut { // their remedy differs
		t.Follows = f.silenceFollows(p)
	}
	f.add(t, age)
}

// contactCause returns what the facts show of a process, or "" if it is in contact.
func (f *finder) contactCause(p Process) Cause {
	unreachable := p.Reach.Failed() && p.Reachable()
	switch {
	case p.Unstarted:
		return NeverStarted
	case p.Role == RoleEdge:
		return f.edgeCause(p)
	case p.Reach == Revoked && !p.Answers:
		return NodeRevoked
	case p.Answers && f.isIsolated(p):
		return NodeIsolated
	case p.Answers && p.Peers == Dead && !hasJustStarted(p):
		return NodeCutOff
	case p.Reach == Denied && (p.Reachable() || !p.Answers):
		return NodeRefuses
	case unreachable && (p.Answers || p.Heard() && p.Quiet > noticeWithin):
		return NodeNotReached
	case p.Answers:
		return ""
	case p.Peers != "" && p.Peers != Dead && !p.Heard():
		return NodeStopped
	case unreachable && p.Reach == Closed:
		return NodeDown
	case unreachable || !p.Heard():
		return NodeQuiet
	case p.Quiet > noticeWithin || f.had(p.contactID()):
		return NodeMute
	}
	return "" // its peers hear it, and it was too slow for one round
}

// willExpire reports whether a process is a short-lived region node that has ended. One that has announced
// its stop counts too, because its peers report its expiry a moment later.
func (f *finder) willExpire(p Process) bool {
	cause := f.contactCause(p)
	return p.Role == RoleRegion && fleet.IsShortLived(p.Name) && (cause == NodeDown || cause == NodeQuiet || cause == NodeStopped)
}

func (f *finder) had(id string) bool {
	_, ok := f.before[id]
	return ok
}

// isIsolated reports whether a node hears no peer, although another node of its cluster runs,
// or did when that began.
func (f *finder) isIsolated(p Process) bool {
	gossip := p.Report.Facts.GetGossip()
	if gossip == nil || gossip.GetHeard() > 0 || hasJustStarted(p) && !f.had(p.contactID()) {
		return false
	}
	wasIsolated := f.before[p.contactID()].Cause == NodeIsolated && len(f.clusters[p.cluster()]) > 1
	return wasIsolated || f.witnesses[p.cluster()].settled > witnesses{}.with(p).settled
}

func hasJustStarted(p Process) bool {
	return p.Report.Facts != nil && uptime(p) < connectWithin
}

func uptime(p Process) time.Duration {
	return time.Duration(p.Report.Facts.GetClockUnixMs()-p.Report.Facts.GetStartedUnixMs()) * time.Millisecond
}

// edgeCause returns why an edge is an alarm, or "". When its router has just started, it gets
// some time to connect again, unless it has done so already.
func (f *finder) edgeCause(p Process) Cause {
	router, _ := f.routerOf(p)
	switch {
	case p.Answers, router.Answers && hasJustStarted(router) && p.Quiet >= uptime(router) && !f.had(p.contactID()):
		return ""
	case p.LockedOut:
		return EdgeRevoked
	case p.ShortLived:
		return ProxyGone
	}
	return EdgeGone
}

// routerOf returns the router that an edge followed last.
func (f *finder) routerOf(edge Process) (Process, bool) {
	routers := f.clusters[RoleRouter]
	if i := slices.IndexFunc(routers, func(r Process) bool { return r.Name == edge.Router }); i >= 0 {
		return routers[i], true
	}
	return Process{}, false
}

// silenceFollows returns the ID of the alarm that a process's silence is a part of, or "".
func (f *finder) silenceFollows(p Process) string {
	if p.Role == RoleEdge {
		if f.isHomeCutOff(p) {
			return silenceID(regionPlace(p.Home))
		}
		for _, router := range f.clusters[RoleRouter] { // it may follow a router that runs and is not reached
			if !router.Answers && (router.Name == p.Router || router.Reach != Closed) {
				return router.contactID()
			}
		}
		return ""
	}
	for _, id := range []string{silenceID(p.cluster()), nodesDownID(p.cluster())} {
		if i, ok := f.index[id]; ok && f.isDown(p) && !slices.Contains(runningRegion, f.out[i].Cause) {
			return id
		}
	}
	return ""
}

// runningRegion are the alarms of a region in which nodes answer.
var runningRegion = []Cause{RegionNoGateway, RegionNotReady, RegionNotReporting}

// SaysGone reports whether the alarm is that a process gives no sign of life.
func (a Alarm) SaysGone(p Process) bool {
	return a.ID == p.contactID() && (a.Kind == EdgeSilent || slices.Contains(downCauses, a.Cause))
}

var downCauses = []Cause{NodeStopped, NodeDown, NodeQuiet, NodeRevoked, NodeLockedOut, HostVanished, NeverStarted}

// isDown reports whether a process gives no sign of life.
func (f *finder) isDown(p Process) bool { return slices.Contains(downCauses, f.contactCause(p)) }

func silenceID(cluster string) string   { return cluster + ":contact" }
func nodesDownID(cluster string) string { return cluster + ":nodes-down" }

// addGlobal adds an alarm if all or several global nodes are down.
func (f *finder) addGlobal() {
	all := f.clusters[RoleGlobal]
	followed := slices.ContainsFunc(f.clusters[RoleRouter], func(r Process) bool { return r.Answers && !r.Report.NoGlobal })
	down, age := f.downOf(all)
	allClosed := !slices.ContainsFunc(all, func(p Process) bool { return p.Reach != Closed })
	if len(all) == 0 || len(down) < len(all) || followed && !allClosed {
		f.addNodesDown(all, Args{})
		return
	}
	t := New(GlobalDown, down, Args{"observer": f.observerName()})
	t.ID, t.Role = silenceID(RoleGlobal), RoleGlobal
	f.add(t, age)
}

// addNodesDown adds one alarm for all nodes of a cluster that are down, if there are several.
// It adds to args, which says what the loss means for their region.
func (f *finder) addNodesDown(all []Process, args Args) {
	down, age := f.downOf(all)
	needsPerson := args["stale"] != "" || slices.ContainsFunc(all, func(p Process) bool { return f.isDown(p) && !f.willExpire(p) })
	if len(down) < 2 || !needsPerson {
		return
	}
	args["state"] = "down"
	if slices.ContainsFunc(all, func(p Process) bool { return f.contactCause(p) == NodeQuiet }) {
		args["state"] = "down or cut off"
	}
	args["down"] = strconv.Itoa(len(down))
	args["all"] = strconv.Itoa(len(all))
	args["region"] = all[0].Region
	t := New(NodesDown, down, args)
	t.ID, t.Role, t.Region = nodesDownID(all[0].cluster()), all[0].Role, all[0].Region
	f.add(t, age)
}

// downOf returns the processes that are down, and for how long all of them have been.
func (f *finder) downOf(all []Process) (paths []string, age time.Duration) {
	for _, p := range all {
		if f.isDown(p) {
			if len(paths) == 0 || p.Quiet < age {
				age = p.Quiet
			}
			paths = append(paths, p.Path())
		}
	}
	return paths, age
}

// addTakeOutArgs adds the arguments of the command that takes a process out of the fleet. For one
// that has joined that is leave, which needs a global node.
func (f *finder) addTakeOutArgs(args Args, p Process) {
	global := f.witnesses[RoleGlobal].address
	if !p.Joined || global == "" {
		args["forget"] = args[RoleRouter]
		f.addEvictArgs(args, p)
		return
	}
	args["member"], args[RoleEdge], args["unlisted"] = MemberPath(p.Role, p.Region, p.Name), "", ""
	if p.Role == RoleRegion {
		args["leave_worker"] = args["member"]
	} else {
		args["leave"] = args["member"]
	}
	if f.Observer.Role != RoleRouter {
		args["node"] = global
	}
}

// addEvictArgs adds the arguments of the command that evicts a node, if a peer is there to run it.
func (f *finder) addEvictArgs(args Args, p Process) {
	switch w := f.witnesses[p.cluster()]; {
	case p.Role == RoleRouter || p.Role == RoleEdge || p.Name == p.Address:
	case f.Observer.Role == RoleRouter && w.gateway:
		args["evict"] = p.Path()
	case w.socket != "":
		args["evict"], args["socket"] = p.Name, w.socket
	case w.address != "":
		args["evict"], args["node"] = p.Name, w.address
	}
}

func (f *finder) observerName() string {
	if f.Observer.Role == RoleRouter {
		return "router " + f.Observer.Name
	}
	return f.Observer.Name
}
