// Package sql groups the protocols and formats in which nodes and routers serve SQL. Package
// internal/engine/store/sqlite runs the statements.
//
//	postgres       serves PostgreSQL's wire protocol
//	sqlvalue       converts SQL values to and from protobuf, text, JSON and CSV
//	jsonvalue      converts SQL values to and from the JSON that Corrosion's clients expect
//	rowwire        encodes and decodes the rows of a QueryResponse, faster than the generated code
//	sqlshape       tells whether a SELECT that runs in each region can differ from one over all rows
//	sqladvice      refuses comparisons whose meaning in SQLite is probably not the user's
//	coveragetable  shows the coverage of a merged statement as a table
//	apphint        lets a router tell a node that a query needs only some apps' rows
//	ownquery       marks a router's own requests, so that they never wait for a user's SQL
package sql
