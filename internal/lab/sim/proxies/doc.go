// Package proxies has the simulation of routers and their proxies, in its tests. It plays the
// cores that ship (canary, watch and the catalog's) in virtual time, with proxies that crash,
// hang, fail, are slow or lie.
//
// TestSeeds plays random lives, TestHistories the histories of docs/internals/canary.md, and
// TestMutantsAreCaught shows that the properties notice a missing rule.
package proxies
