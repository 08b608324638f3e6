// Package proxies has the simulation of routers and their proxies, in its tests. It plays the
// router's hub and the catalog's core, as they ship, in virtual time. Proxies are far away, crash,
// hang, fail, lie, lose power and return under new names. All machines share one IP.
//
// TestSeeds plays random lives, TestHistories one history for each rule of package canary,
// TestDays the bad days of a healthy fleet, and TestMutantsAreCaught shows that the properties
// notice a missing rule.
package proxies
