// Package sim simulates whole fleets from a seed, in virtual time and one goroutine. It runs the
// production cores of replication, reports, global directories and a router over unreliable links.
// Stores are in memory or real databases. A script injects faults while nodes write; then all
// faults are healed and the nodes must converge. The properties are checked after every event,
// and again after convergence.
//
// The subpackages are the base of the simulator, and further simulations with one subject each:
//
//	kernel     the scheduler, links and nodes that run the replication cores in virtual time
//	contain    checks that a failure stays in its region
//	bordersim  simulates routers and their proxies, to check that a bad row stays in its region
//	diagnosis  checks that a router's alarms name every fault and nothing else
//	churn      checks that a region stays bounded while thousands of hosts pass through it
//
// # Commands
//
//	make sim           1,000 seeds, then 5 seeds of each event of package contain
//	make sim SEED=157  replay one seed
//	make sim-long      new seeds for an hour, also with real databases, and 200 of each event
//	make sim-equal     compare traces on one CPU, on two, and under the race detector
//	make mutants       disable each protocol rule in turn: some seed must fail
//
// Make sim runs each seed twice, and the two traces must be equal. Only the first run checks the
// properties after each event. A failure prints a minimized script; add SIM='-script FILE' to
// replay it. A script may also contain the commands of `firebreak dev ctl` that package devfleet
// defines, for the regions r0 and r1.
//
// # What a seed checks
//
// A seed has one or two regions of 2 to 5 nodes, two global nodes, a router, and a script of work
// and faults. Some seeds also move machines, reseed regions, forget evicted nodes, crash nodes
// during a partition, or change tables.
//
// The faults are loss, delay, reordering, duplicates, partitions, full queues, interrupted syncs,
// crashes, emptied and outdated disks, clock jumps, old schemas, mistaken evictions, and rows
// that vanish.
//
// After all faults are healed, all nodes must have received the same changes within 30 s. A new
// write must then reach every node within 5 s, and a node that loses its disk must get all its
// rows back. An event in one region must leave no trace in another.
//
// In two of three seeds, no node may ever have part of a transaction. In the third, every sync
// response counts as too large for one transaction and is applied page by page.
//
// [Properties] lists the invariants, [MustHit] the states that a run must reach to be conclusive,
// and [Mutants] the rules that can be disabled. Cases that docs/reference/replication.md documents
// as limits are counted and do not fail a run.
//
// # What is not simulated
//
// The simulator omits transactions of several changesets, byte budgets, rows written in another
// node's name, and membership. Package internal/fleet/claim tests moves to another region. Full
// disks and forged claims occur only in package contain. Package bordersim simulates bad rows, and
// package diagnosis simulates alarms.
package sim
