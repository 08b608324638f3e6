// Package catalog keeps the machines of selected apps in memory. It is made to be embedded
// in a proxy, which looks up the endpoints of an app for every request and tries them in
// their order. The example shows a complete proxy.
//
//	c, err := catalog.New(catalog.Config{
//		Routers: []string{"router1:7601"},
//		Cert:    "edge1.pem", Key: "edge1.key", CA: "ca.pem",
//		Dir:     "/var/lib/edge",
//		Home:    "iad",
//	})
//	go c.Run(ctx)
//	c.Watch("web")
//	view, known := c.Lookup("web")
//
// The certificate must have the role client. The catalog asks the routers of the
// certificate's fleet and verifies their identity in the fleet, not their host name.
//
// # An answer without endpoints
//
//	known  Complete  meaning                                    what to do
//	false  false     no router has sent data about the app      wait a moment, or answer 503
//	true   false     all machines are idle, or a region that    answer 503
//	                 may have one does not answer
//	true   true      the app has no machine anywhere            answer 404
//
// Machines whose health checks fail are among the endpoints only while one of their services
// has no healthy machine that is sure to answer. Machines may share an IP address. A machine
// that only repeats the addresses and ports of a better one is left out. Machines of
// weight 0 are left out too.
//
// Try the endpoints that have your service in their order, and share the load among equally
// good ones by Weight. An answer without endpoints ages too, while a region that may run the
// app is not covered.
//
// With Config.Home, the endpoints are the home's machines while at least half of them are healthy.
// Otherwise further regions are added, and Weight includes each region's share. Share the load
// among the endpoints that are no Backup.
//
// An app must be watched before it can be looked up. Its regions answer one after the
// other; Wait returns once all have. If no router answers, Err returns the reason. Get does
// the same for names that users choose, and Config.AllApps watches the whole fleet.
//
// Transport does all this for a proxy: it sends a request to a machine, and to the next one
// if the first cannot be reached.
//
// # Canaries
//
// A router sends an app's changes to one proxy first, and to the others once that proxy has
// passed its check. Only a catalog with Config.Alive has a check, and can be such a canary.
// Give each proxy a certificate of its own: those that share one count as one. A check that hangs or fails keeps the change from the other proxies. AppsOnTrial tells it what to test.
//
// # The home
//
// A catalog with Config.Home takes the home's machines from one of its nodes. A router can delay such a
// change by a second, and by the time for which a canary checks it. Without a router, changes apply at
// once, and Direct reports true. The catalog saves them once Config.Alive has passed. A change that the
// router was holding stays held. If no node of the home is ready, its machines come from the router.
//
// # Probes
//
// With Config.ProbeMachines, a catalog tries the ports of machines whose node is down or whose region is
// silent, with fewer than 200 connections a second. A machine is Failing while its host does not answer. If
// its port has refused for 5 s, it is Failing until it is confirmed. If its short-lived host has not
// answered for a minute, it is left out until then. So traffic leaves a home whose workers have all died.
//
// # Revocations
//
// With Config.Cert, a catalog refuses revoked routers and nodes. It gets revocations from the global
// nodes if it can reach them, saves them in Config.Dir, and never waits for them. With Config.TLS it
// gets none.
//
// # Guarantees
//
//   - A lookup takes no lock and allocates nothing.
//   - Known machines stay available when all routers and regions are down, and after
//     a restart of the process, which reads them from the last-good file. Age then
//     says how old the answer is.
//   - A machine is removed only when its region reports that, or on the evidence of a probe.
//     A region that cannot be reached, or answers from old state, never empties an app. So use
//     an answer even if it is old.
//   - A machine that has ended, moved or lost its address comes back only by a newer word of its
//     worker, not from a node or router that is behind.
//
// The exported API of this package stays backward compatible.
//
// Its subpackages are not supported:
//
//	core       stores what routers and nodes send, and builds each app's endpoints
//	homewatch  watches a node of the home
//	probe      plans the probes, and keeps their results
package catalog
