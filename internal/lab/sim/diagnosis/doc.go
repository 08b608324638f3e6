// Package diagnosis tests that a router names every fault and nothing else. A seed draws one to three
// faults and applies them to a model of a fleet. The model answers the shipped collector with the
// statuses and facts that its processes would give, with the delays of gossip, reports and
// reconnects. It replicates no rows.
//
// Each seed also restarts the router and heals the fleet. It checks that:
//
//   - There is no alarm before the faults, and none after healing.
//   - Each fault is named at its place, unless another fault keeps that place from answering.
//   - Every root alarm belongs to a fault, and is right about whether the process runs.
//   - No alarm clears while its fault lasts.
//
// About one seed in 20,000 fails, such as 350008, 1001731 and 3019346. In these, two or three nodes
// of a cluster of three lose contact, and the alarms miss one of them or blame its peer.
//
// Package cmd/firebreak/e2e/failure/incidents checks the same with real processes in network namespaces.
//
//	go test -tags integration ./internal/lab/sim/diagnosis -run Every -seeds 100000
//	go test -tags integration ./internal/lab/sim/diagnosis -run Every -seed 17 -seeds 1 -v
package diagnosis
