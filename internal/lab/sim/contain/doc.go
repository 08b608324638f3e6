// Package contain checks that a failure stays in its region.
//
//	go run ./cmd/lab sim -contain all -seeds 5    # or one kind, such as -contain storm
//
// It simulates two regions twice from one seed, with and without an event in region r0. Both runs
// have the same work in both regions, and the same faults in r1, at the global nodes and in the
// network. Outside r0 they must produce the same records, in the same order and at the same
// virtual times. That covers the nodes of r1, and everything that global nodes, routers, watches,
// catalogs and queries have about r1. Routers with canaries and proxies with a home have their
// own rules, below.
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
//     of r0 hang, and the canaries protect at least one, both with and without homes. A home may
//     lose all, but only if one took the machine from its node without a verdict.
//   - region-dies: all nodes crash permanently. Required: requests time out, proofs expire, and
//     catalogs keep the endpoints as stale.
//   - forged-claims: claims on all machines of r1 with the highest epochs, and reports with the
//     maximum timestamp, with the maximum generation, or in the name of r1. Required: copies
//     shown as contested, and each kind of report refused.
//
// # Proxies with a home
//
// One router has canaries and two proxies in each region, whose home is that region. They watch all
// apps, as edges do. Each takes its home from a node there, and has two watches at the router: Watch
// for the other region, and WatchHome for the verdicts. The machine of the event deadlock hangs the
// check of each, while its catalog keeps running and reports that. In r1:
//
//   - The pool of an app that is healthy in r1 has no machine of r0. An app is healthy while the
//     proxy has a machine of it in r1, and r1 answers. No simulated machine fails a check.
//   - Each app has the same machines of r1 in both runs, and is healthy at the same times, except
//     for periods of at most 1.5 s: a change that misses its verdict in one run waits for a second.
//     This holds until the end, also while the proxy has no router.
//   - No proxy hangs. That needs a working canary in r0: without one, a foreign proxy tries the
//     rows of an app that its home lacks.
//
// The table counts the versions of healthy pools. The runs are inconclusive unless such a pool
// leaves out a machine of r0 after the event. The router's messages with gateways are compared as
// below.
//
// # Routers with canaries
//
// The proxies of three routers have no home. One of these has no canaries, and asks no region about
// an app that the directory has nowhere. A second does both, and a third also has a proxy that watches
// all apps. All regions share the canaries, so r0 can change when a row of r1 passes them. For each
// app of r1, the runs of these two routers must agree:
//
//   - The router and the gateways exchange the same messages at the same virtual times. Only the
//     ids of interests are left out.
//   - A proxy has the same version of each endpoint, except for periods of at most 500 ms, or 3 s
//     if proxies hang. The command prints the longest period.
//   - A proxy has the same endpoints at the end.
//
// Four things may differ. Once one does, the first two rules no longer apply to that app at that
// router, and the command counts the skipped messages.
//
//   - When the router ends its watch of an app that the directory no longer has in r1. It waits
//     until the end of the last machine has passed the canaries.
//   - The rows and the position from which a proxy resumes, because a change may be on trial.
//   - Whether the router asks r1 about an app that a proxy names, and that the directory lacks in r1.
//     It does so unless the directory has the app in r0.
//   - For a proxy that watches all apps, a router queries r1 about each new app of r0 while r1
//     has not confirmed its own list, for at most 100 apps a second.
//
// # Production code and stand-ins
//
// The runs use the production code of internal/engine/replication, region/report, region/handover,
// region/machine, global/directory, router/directory, router/watch/hub, router/watch,
// router/watch/canary, router/plan and router/catalog/core, and the rules in internal/fleet.
//
// Stand-ins replace the store (in memory), the network, the test whether a node has caught up,
// the gateway's side of watches and queries (no SQL), a proxy's choice of a node, and the goroutines,
// locks and queues around the cores. So the runs cannot find a lock or queue that regions share in
// packages global and router, or a shortage of CPU or memory. `firebreak dev compare` runs that code.
// Proxies keep running when their region dies, and a check takes no time unless it hangs.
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
//   - A foreign claim marks a copy as contested, and the router holds back that app's position.
//     So forged-claims compares watches and catalogs without marks and positions, and counts the
//     marks. A proxy without a position gets a snapshot when it reconnects, which can come sooner
//     than a resume. So in that event, proxies with a home restart, but do not resume.
//   - The timing of the canaries, and queries about new apps: see above.
//   - A lookup asks every region about an app that the directory has nowhere. So r1 gets such questions
//     once r0 has lost an app, at most 50 a second from each router. They are counted, but not sent.
//   - Which proxy of a home is the canary, and whether a new proxy hears its node or the router first.
//     A proxy keeps a row from the router that its node lacks. Its pools are not compared meanwhile.
//   - A catalog lists each address and port of an app once. Without a home, a row of r0 with the
//     address and port of a machine in r1 can replace that endpoint. Forged claims therefore use
//     their own addresses. TestForeignRowWithTheSameAddressReplacesAnEndpoint shows the limit.
//   - A query takes its columns from the first region that answers. If schemas differ, SELECT *
//     can report the other region as refused. This is not simulated.
package contain
