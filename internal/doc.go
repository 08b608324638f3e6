// Package internal has the rules of the architecture, as tests. Its folders hold the code that the
// tiers and the commands share. A folder may import only from its own row and the rows below it:
//
//	cmd                flags, help and printing (at the module's root)
//	testkit            helpers that only tests use
//	lab                the simulator, proofs and benchmarks of cmd/lab
//	dev                what the program ships for `firebreak dev` and `firebreak bench`
//	ops                the procedures behind commands: join, reseed, rollout, explain, the SQL shell
//	client, corrosion  a command's connections to the fleet; copying rows from and to Corrosion
//	the tiers          region, global and router (at the module's root)
//	serve              what the roles share as servers: configuration, gRPC, HTTP, SQL, joining
//	engine             replication of rows: records, schema, store, mesh, live SQL, checkpoints
//	host               the operating system and small tools: files, certificates, sockets, retries
//	fleet              the product's names and its pure rules
//	proto              the gRPC services and their messages (at the module's root)
//
// The variable floors in imports_test.go defines these rows. Another test there keeps lab and testkit
// out of the program.
package internal
