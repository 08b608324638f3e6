// Package load groups what gives a development fleet or a benchmark its work: machines, their changes
// and users' requests.
//
//	workload    decides which machines start, change and end, from a seeded model or a trace
//	trace       reads the churn of a real fleet from CSV
//	fakeworker  stands in for workers: publishes their machines, and answers requests to them
//	visitor     sends users' requests through proxies that embed a catalog
//	openloop    starts operations at a fixed rate, whether or not earlier ones have ended
package load
