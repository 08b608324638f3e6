// Package contain checks that a failure stays in its region.
//
//	go run ./cmd/lab sim -contain all -seeds 5    # or one kind, such as -contain storm
//
// It simulates two regions twice from one seed, with and without an event in region r0. Both runs
// have the same work in both regions, and the same faults in r1, at the global nodes and in the
// network. Outside r0 they must produce the same records, in the same order and at the same
// virtual times. That covers the nodes of r1, and everything that global nodes, routers, watches,
// catalogs and queries have about r1.
//
// The command prints a table, or the first record that differs and how to replay it. The table's
// last column counts the records about r0 that the event changed elsewhere: directory records
// that global nodes stored or refused, rows and coverage at routers, catalog updates, query
// answers, and machine copies in r1 that are shown as contested.
//
// # Events
//
// A pair of runs also fails if it is inconclusive: if a compared stream is empty after the event,
// or if one of the event's required effects is not higher with the event than without it.
//
//   - storm: 100 times as many writes for 2 s, and 20 new apps. Required: the writes, and their
//     arrival at peers, global nodes and routers.
//   - mass-delete: every machine of more than 30 apps is deleted. Required: rows removed at nodes
//     and routers, withdrawals at global nodes, and apps held by the brake.
//   - poison-row: a row on which every other node fails. Required: nodes withhold it, and answers
//     report that.
//   - old-reseed: a reseed from an old checkpoint, which some nodes miss. Required: rows removed,
//     and a new generation at nodes, global nodes and the router.
//   - clock-ahead: all clocks jump a year ahead. Required: global nodes refuse their timestamps.
//   - schema-differs: some nodes add a column, and one drops a table that the others write to.
//     Required: that node withholds records, and answers report that.
//   - full-disk: all disks but one are full for 16 s or more. Required: refused writes, and
//     answers marked stale.
//   - deadlock: a machine that hangs proxies, in an app that runs only in r0. Required: proxies
//     of r0 hang, with and without a home.
//   - region-dies: all nodes crash permanently. Required: requests time out, proofs expire, and
//     catalogs keep the endpoints as stale.
//   - forged-claims: claims on all machines of r1 with the highest epochs, and reports with the
//     maximum timestamp, with the maximum generation, or in the name of r1. Required: copies
//     shown as contested, and each kind of report refused.
//
// # Routers and proxies
//
// The proxies of one router name their apps, and have no home and no check. Every message about r1
// that reaches them is compared. That router asks no region about an app that the directory has nowhere.
//
// The proxies of the other router watch all apps, as edges do. Two in each region have their home there:
// they follow one of its nodes, and try its new rows. A fifth has no home and no check, so it shows
// when the rows of r1 leave their region. Their endpoints in r1 are compared. Besides, in r1:
//
//   - The pool of an app that is healthy at home has no machine of r0. An app is healthy while the
//     proxy has a machine of it in r1, and r1 answers. No simulated machine fails a check.
//   - No proxy hangs. That needs a checking proxy in r0: without one, a foreign proxy tries its rows.
//
// The table counts the versions of healthy pools. The runs are inconclusive unless such a pool
// leaves out a machine of r0 after the event.
//
// # Production code and stand-ins
//
// The runs use the production code of internal/engine/replication, region/report, region/handover,
// region/machine, global/directory, router/directory, router/watch/hub, router/watch,
// router/watch/gate, router/follow, router/plan, router/catalog/core and router/catalog/trial, and
// the rules in internal/fleet.
//
// Stand-ins replace the store (in memory), the network, the test whether a node has caught up,
// the gateway's side of watches and queries (no SQL), a proxy's choice of a node, and the goroutines,
// locks and queues around the cores. So the runs cannot find a lock or queue that regions share in
// packages global and router, or a shortage of CPU or memory. `firebreak dev compare` runs that code.
// Proxies keep running when their region dies, and a check takes no time unless it hangs. Nothing
// restarts a proxy that hangs: package bordersim does that.
//
// Mutants are deliberate leaks in the stand-ins: a queue, budget, sequence or random stream that
// regions share, a fan-out that waits for all regions, a foreign claim that hides a row, and
// others. TestLeaksAreCaught shows that the comparison detects each. Add -mutant NAME to see one.
//
// # What crosses regions
//
//   - Records about r0 at global nodes, routers and catalogs, and in answers. They are counted in
//     the table's last column.
//   - Summaries of all regions: whether an answer is complete, and when it finishes. They are not
//     compared, nor is the status that later rules out an app which a summary left open in r1.
//   - A foreign claim marks a copy as contested. So forged-claims compares watches and catalogs
//     without the marks, and counts them.
//   - For a proxy that watches all apps, a router queries r1 about each new app of r0 while r1
//     has not confirmed its own list, for at most 100 apps a second. It also does so for an app
//     that the directory has nowhere. Its messages about apps that only r0 has run are not compared.
//   - A lookup asks every region about an app that the directory has nowhere. So r1 gets such questions
//     once r0 has lost an app, at most 50 a second from each router. They are counted, but not sent.
//   - The proxies of all regions share a router's watch of an app. So r0 can move the end of that watch in r1,
//     once the app has left r1. At the router for edges, these ends are not compared.
//   - A catalog lists each address and port of an app once. Without a home, a row of r0 with the
//     address and port of a machine in r1 can replace that endpoint. Forged claims therefore use
//     their own addresses. TestForeignRowWithTheSameAddressReplacesAnEndpoint shows the limit.
//   - A query takes its columns from the first region that answers. If schemas differ, SELECT *
//     can report the other region as refused. This is not simulated.
package contain
