// Package lab groups the simulator, the proofs and the benchmarks of cmd/lab. Tests may use these
// packages, but the program firebreak may not: what it needs belongs in internal/dev.
//
//	sim          simulates whole fleets from a seed, in virtual time
//	bench        measures Firebreak against its targets
//	proof        the experiments behind docs/claims.md, on fleets of real processes
//	claims       runs the commands of docs/claims.md, and reports which claims held
//	soak         runs a small fleet under churn and restarts, and looks for leaks
//	fakepeer     plays the other nodes of a large region towards one real node
//	memstore     a store in memory, for the simulator and for tests
//	plainsqlite  SQLite without the engine, as a baseline
//	uplink       limits and counts what each node sends on loopback
//	gobuild      builds and caches the programs of this source tree
package lab
