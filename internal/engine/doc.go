// Package engine groups the replication engine, which region nodes and global nodes share. A package
// belongs here if it stores, replicates or backs up rows, whatever those rows mean.
//
//	record        what nodes replicate: records, changesets, positions, and their encoding
//	store         the interface between replication and a node's database, and its implementation on SQLite
//	replication   the replication protocol, as a pure core; replica/runner drives it
//	mesh          how nodes exchange frames and learn who is alive; mesh/gossip implements it
//	schema        the definitions of tables, and the schema files that change them
//	subscription  follows the results of SELECT statements
//	checkpoint    backs a database up continuously, and restores it as of a point in time
//	hlc           the hybrid logical clock that orders writes to shared rows
//	sqltext       splits SQL into tokens
package engine
