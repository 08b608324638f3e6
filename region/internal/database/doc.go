// Package database groups the parts of a region node that look after its database as a whole. The
// store itself is in internal/engine/store.
//
//	schemafile    loads the schema files of a directory, at the start and whenever they change
//	recovery      detects that the node has lost its database, and restores checkpoints on request
//	tablerestore  returns users' tables to the rows of an earlier checkpoint
package database
