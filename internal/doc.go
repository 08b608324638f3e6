// Package internal has the rules of the architecture, as tests. Imports go down only. From the
// top:
//
//	cmd        flags, help and printing
//	lab        fleets to try things on, simulated or real; only cmd and tests import it
//	ops        the procedures of commands: reseed, rollout, explain, import, the shell
//	client     whom a command asks, and how; beside it corrosion, the follower
//	the tiers  region, global and router
//	serve      what every role serves: gRPC, HTTP, the operator's listener
//	engine     replication of rows: records, schema, store, mesh, live SQL, checkpoints
//	host       what a process has of its host: files, certificates, network, retries
//	fleet      the product's words and its pure rules
package internal
