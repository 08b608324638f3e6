package alarm

// The kinds whose first row is in this file.
const (
	ProxyBroken  Kind = "proxy-broken"  // a proxy is connected, and has passed no check for 15 s
	HomeFallback Kind = "home-fallback" // a proxy takes its home's machines from a router
)

// The causes that an observer finds with a connected edge or Go proxy.
const (
	ProxyHangs     Cause = "proxy-hangs"
	ProxyFails     Cause = "proxy-fails"
	HomeNotReached Cause = "home-not-reached"
	HomeNotReady   Cause = "home-not-ready"
)

const mayNotServe = "It may fail requests, or send them to outdated machines."

var withdrawDeploy = Step{Text: "If this began with a deploy, withdraw its machines."}

// checkFollows are the alarms by which an edge says why its check does not pass.
var checkFollows = []Kind{Template, XDS}

// fallbackRow returns a row for a proxy that lacks a ready node of its home. first names the cause.
func fallbackRow(cause Cause, first string) Row {
	return Row{
		Cause: cause, Kind: HomeFallback, Severity: Notice, Title: "Home arrives through a router", Becomes: HomeNotReached,
		Text:  []string{first, "It takes that region's machines from a router, so a slow or lost router would delay the region's own deploys."},
		Steps: []Step{{Text: "Let the proxy's host reach the gRPC port of the nodes of {home} (TCP 7401 by default)."}},
	}
}

var edgeRows = []Row{
	{
		Cause: ProxyHangs, Kind: ProxyBroken, Severity: Critical, Alert: "FirebreakProxyBroken", Title: "Proxy hangs",
		Text:        []string{"The proxy is connected to its router, but its health check does not return.", mayNotServe},
		Steps:       []Step{withdrawDeploy, {Text: "Restart the proxy."}},
		FollowsHere: checkFollows,
	},
	{
		Cause: ProxyFails, Kind: ProxyBroken, Severity: Critical, Alert: "FirebreakProxyBroken", Title: "Proxy fails its check", Becomes: ProxyHangs,
		Text:        []string{"The proxy's health check fails each time: {error}.", mayNotServe},
		Steps:       []Step{withdrawDeploy, {Text: "Fix the cause, or restart the proxy. The alarm clears when a check passes."}},
		FollowsHere: checkFollows,
	},
	fallbackRow(HomeNotReached, "The proxy reaches no node of its home {home}, although the region is running."),
	fallbackRow(HomeNotReady, "The proxy reaches only nodes of its home {home} that are not ready, although the region has a ready one."),
}
