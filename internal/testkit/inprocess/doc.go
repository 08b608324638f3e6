// Package inprocess groups the helpers that run a peer of the code under test inside the test's own
// process. Package internal/dev/real runs a whole fleet that way.
//
//	fleettest      single real nodes and routers, or gRPC servers that the test implements
//	issuertest     a real issuer and its agents, over a network in memory
//	nodetest       a mock region node, for tests of the worker daemon in virtual time
//	routertest     a mock router, for tests of catalogs and edges
//	pooltest       a proxy's side of WatchPools, for tests of edges
//	corrosiontest  a mock of Corrosion's agent, with its known faults
package inprocess
