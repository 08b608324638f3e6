// Package bordersim simulates three regions, two routers and their proxies in virtual time. All code is in
// its tests. They run the production code of router/watch/hub, router/watch/gate, router/follow, and the
// catalog's core and trials.
//
// Nodes lag, lose touch with their region, and return with an empty disk. Routers and proxies restart with their
// files, and links are cut. Machines start, change, move, sleep and end. A bad row crashes a proxy, hangs it,
// kills it 20 ms after its check, or hangs it at the app's first request. These properties must hold:
//
//  1. No proxy outside a bad row's region loads it. If a router knows no checking proxy of that region, one may.
//  2. A proxy dies at most twice of one row, and then serves all others.
//  3. A change at home applies when a ready node delivers it, unless the proxy knows a later one.
//  4. No deploy leaves a proxy at home without machines, and none abroad if it waits for the survival.
//  5. Once a proxy has seen a machine end or move, it does not use the old address again.
//  6. After the faults, every proxy has the truth, and no good row is held.
//
// They excuse the following, and TestSeeds logs how often each occurs:
//
//   - 1: the row's region has no checking proxy, and no foreign pool has the row at its trial. It then
//     passes untried, and each proxy tries it for itself at a spill.
//   - 1: a second foreign proxy gets the row, once the first has stayed away from the router for 30 s, or if
//     the router has restarted, or the row has slept.
//   - 2: a hang does not count if its row has ended or been withdrawn before the process exits.
//   - 4: the new machine was on trial when the proxy died.
//   - 4, at home: the proxy has no ready node, and its router's gateway lags but calls itself ready.
//   - 4, abroad: a fault lasts into the deploy, so a router may hear of the end before the survival.
//   - 4, 5: a source has called itself ready while it lagged by 30 s.
//   - 5: a proxy that crashes forgets what it has seen since it last wrote its files.
//   - 6: a good row waits abroad while its app has a bad one in that region. It waits for an operator if it was
//     on trial at two deaths of one proxy, or if a foreign proxy has left the router in its app's trial.
//
// Pods, displacements, checks that merely fail, and changes of the directory do not occur. To see the events of one seed:
//
//	go test ./internal/lab/sim/bordersim -run Seeds -seed N -seeds 1 -trace-events
package bordersim
