// Package patience has the times that decide where traffic goes, so that they can be read together.
// docs/reference/canary.md and docs/reference/addresses.md explain the rules that use them.
package patience

import "time"

// The source of a proxy's machines.
const (
	// Node is how long a proxy looks for another ready node of its home, before it follows a router
	// or probes the home's machines.
	Node = time.Second
	// Router is how long foreign regions keep their share of the traffic without a router. A router's
	// restart takes less.
	Router = 10 * time.Second
	// Unseen is how long a router may call a region live after it has died.
	Unseen = 20 * time.Second
	// LostWrite is how long a ready source may stay behind a reader. Then the writes that it lacks count as lost.
	LostWrite = 30 * time.Second
	// FirstAnswer is how long a proxy that starts waits for other regions, before it answers for its home.
	FirstAnswer = time.Second
	// Start is how long it waits for them before its answers may replace what it has from before.
	Start = 10 * time.Second
)

// A proxy's choice of a node of its home, and its connection to a router.
const (
	// NodeCheck is the time between two requests for a node's sign of life, and the limit of each.
	NodeCheck = time.Second
	// NodeSearch is the time between two searches for a ready node, and the wait for one in each.
	NodeSearch = 5 * time.Second
	// NextNode is the time until the next node is dialed too.
	NextNode = 100 * time.Millisecond
	// NodeOpen is how long a node may take to send its first status.
	NodeOpen = 3 * time.Second
	// ReadyNode is how long a proxy without a node waits for a ready one, once another has answered.
	// After a power cut none is ready, and containers start a few seconds after their node.
	ReadyNode = 3 * NextNode
	// RouterPing is the silence after which a proxy pings its router.
	RouterPing = 10 * time.Second
	// RouterPong is how long the router may take to answer that.
	RouterPong = 5 * time.Second
)

// A router's choice of a gateway.
const (
	// GatewayOpen is how long a stream may take to open. Then clients get the last known machines.
	GatewayOpen = 2 * time.Second
	// GatewayUnready is how long a gateway may be not ready, before another one is looked for.
	GatewayUnready = 5 * time.Second
	// GatewaySearch is the time between two searches for a ready gateway.
	GatewaySearch = 30 * time.Second
	// GatewayOverdue is the silence after which the other gateways are asked whether one is dead. A gateway
	// sends its status every 5 s.
	GatewayOverdue = 5500 * time.Millisecond
	// GatewayBacklog is how long a stream without a status is kept while it delivers lists. The status may
	// wait behind them, and a new stream would bring them all again.
	GatewayBacklog = 5 * time.Minute
)

// A router's first answer about an app, which comes once all the app's regions have sent their machines.
const (
	// QuietRegion is how long a region may send nothing, before the answer comes without it.
	QuietRegion = 2 * time.Second
	// BusyRegion is the wait after which the lists of other apps show that a region is not quiet: it works
	// through a burst of apps, and this one will have its turn.
	BusyRegion = time.Second
	// AnyRegion is the longest wait for a region.
	AnyRegion = time.Minute
	// RoutedApps is how long a client's first list of apps waits for the regions' lists of routed apps.
	RoutedApps = 2 * time.Second
	// Coming is how long a request waits for a machine that is on its way. It starts when the router
	// announces the machine, so that a long hold does not delay every request.
	Coming = 5 * time.Second
)

// Evidence of whether a machine is still there.
const (
	// SilentSource is how long a machine keeps its rank while its source or daemon is silent.
	SilentSource = time.Minute
	// Unreachable is how long a host must leave probes unanswered. It outlasts a lost packet.
	Unreachable = 3 * time.Second
	// Refused is how long a port must refuse probes. It outlasts the quick restart of a program.
	Refused = 5 * time.Second
	// Vanished is how long a short-lived host must leave probes unanswered. A cloud may then have
	// given its address to a stranger.
	Vanished = time.Minute
	// ClosedPort is how long a check may take to fail after its port has closed, beyond its own intervals.
	// The checks of a source have intervals that we do not know.
	ClosedPort = time.Minute
	// Probe is the time between two probes of a port.
	Probe = time.Second
	// ProbeAnswer is how long a probe waits for its connection. The kernel repeats a lost packet after a second.
	ProbeAnswer = 2 * time.Second
	// Witness is the pause between two attempts to reach a witness, once none has answered for as long.
	Witness = 500 * time.Millisecond
	// WitnessGap is the longest time without a witness's answer in which the proxy's network counts as working.
	WitnessGap = 2500 * time.Millisecond
)

// Trials.
const (
	// Survival is how long a proxy must keep working after it has loaded a row.
	Survival = time.Second
	// Hang is how long a proxy's check may run before the proxy counts as dead.
	Hang = 10 * time.Second
	// Retry is the time after a death in which a proxy tries the withheld rows once more.
	Retry = 10 * time.Second
	// Return is how long a router counts on a checking proxy that has vanished, or whose check is broken.
	Return = 30 * time.Second
	// Hold is how long a row must wait at the border to count as held.
	Hold = 2 * time.Second
	// Alarm is how long a hold or a broken check must last to be an alarm. A proxy's first list of an app
	// waits no longer than that for its trial.
	Alarm = 15 * time.Second
)

// An edge and its proxy.
const (
	// Quiet is how long an edge waits for a further change before it renders a template.
	Quiet = 200 * time.Millisecond
	// Batch is how long it waits from the first change at most, however many follow.
	Batch = 2 * time.Second
	// ForeignRoutes is the least time between two reloads that add foreign routes. Each can leave an old worker
	// of nginx or HAProxy behind.
	ForeignRoutes = 10 * time.Second
	// NewApp is how long a file or a DNS question waits for the first answer about an app, so that one row cannot
	// hold back the news of all other apps. A router waits 2 s for a silent region, and resolvers give up after 5.
	NewApp = 3 * time.Second
	// NewPrivateApp is how long a container's DNS question waits for the proxy to get its app. musl asks again after 2.5 s.
	NewPrivateApp = 2 * time.Second
	// Snapshot is how long the DNS answers about a large app may lag behind a change.
	Snapshot = time.Second
	// Reply is how long a check waits for a client of xDS. A silent one tests nothing.
	Reply = 2 * time.Second
	// Reoffer is the least time until an edge offers its proxy again what that has refused. The cause may be elsewhere.
	Reoffer = 5 * time.Second
	// ReofferReload is that time for what fails only in a reload, because each try disturbs the proxy.
	ReofferReload = time.Minute
	// SettingsGone is how long a route's settings file must be missing or empty before its settings end. Editors and
	// shells remove or empty a file while they write it, and its login must hold meanwhile.
	SettingsGone = 2 * time.Second
	// SettingsNews is the pause before an edge asks again which settings files the other edges have, and how
	// long it waits for the answer.
	SettingsNews = 3 * time.Second
)
