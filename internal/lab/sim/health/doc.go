// Package health tests that a router names every fault and nothing else. A seed draws one to three
// faults and applies them to a model of a fleet. The model answers the shipped collector with the
// statuses and facts that its processes would give, with the delays of gossip, reports and
// reconnects. It replicates no rows.
//
//	go test ./internal/lab/sim/health -seeds 100000
//	go test ./internal/lab/sim/health -seed 17 -seeds 1 -v
package health
