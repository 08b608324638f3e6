// Package data groups the procedures that read, write, back up and restore the tables of a fleet.
//
//	query          runs SQL in many regions or on one node, and follows a SELECT
//	shell          the SQL shell
//	fileimport     writes the rows of a file into existing tables
//	rollout        loads schema files, on one node or region by region
//	backup         lists, verifies and restores checkpoints, without a running node
//	tablerepair    returns tables to an earlier moment, from the checkpoints of a running node
//	regionrestore  merges the checkpoints of a region that has lost data, or lets it start over
//	reseed         restarts a whole region from one checkpoint, in a new generation
package data
