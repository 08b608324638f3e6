// Package canarysim simulates routers and their proxies, to test canaries. All code is in its tests.
// They run the production code of router/watch/hub and of the catalog's core in virtual time.
//
// Proxies are up to 300 ms away. They crash, hang, fail their checks, lie, lose power and return
// under new names. Routers restart, regions reconnect, and the host can be starved of CPU. All
// machines share one IP address. These properties must hold:
//
//   - A bad row reaches a third proxy only after a pause.
//   - A proxy knows when an app is stale.
//   - No proxy loses a running machine.
//   - All proxies converge in the end. That needs an operator only if a home is left with one canary or none.
//   - A bad row of region A hurts no proxy of B, if A has canaries or B runs the app itself.
//   - B's proxies get B's changes within a second, whatever happens at other regions' proxies.
//
// TestSeedsWithHomes checks the last two. TestSeedsWithDeploys checks that a deploy with overlapping
// machines never leaves a proxy without one. A proxy with a home follows one of its nodes.
// The tests in outside_test.go put a bad network between that proxy and its router, let
// it change between sources that lag, and let rows hurt it only after its check.
//
// TestSeeds runs 100 random seeds, TestHistories one scenario for each rule of package canary, and
// TestDays the ordinary failures of a healthy fleet. TestMutantsAreCaught shows that the
// properties detect a missing rule. To see the events of one seed:
//
//	go test ./internal/lab/sim/canarysim -run Seeds -seed N -seeds 1 -trace-events
package canarysim
