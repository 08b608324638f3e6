// Package enginebench measures the storage engine in this process: its CPU time
// beside that of plain SQLite, what a change of a schema costs, and, in the seeded
// simulator, what replication sends.
package enginebench

import "github.com/firebreak-dev/firebreak/internal/lab/bench"

// Benches returns the benches of this package.
func Benches() []bench.Bench {
	return []bench.Bench{
		{Name: "apply", Run: apply, About: "Changesets of peers go into a table of 100,000 rows, beside the same rows in plain SQLite."},
		{Name: "commit", Run: commit, About: "1 and 128 goroutines update one row a transaction, beside one writer in plain SQLite."},
		{Name: "schema", Run: changeSchema, About: "A table of 300,000 rows gets and loses an index and a column, beside plain SQLite."},
		{Name: "spread", Run: spread, About: "Simulated regions: random nodes write 200 rows a second in all, without and with 5 % loss."},
		{Name: "growth", Run: growth, About: "What an update costs a node in a table of 250,000 rows, and in simulated regions of 3 and 30 nodes."},
		{Name: "largest", Run: largest, Slow: true, About: "The same in a simulated region of 256 nodes, whose start takes minutes. It runs only if it is named."},
		{Name: "bytes", Run: countBytes, About: "Bytes of a row of 190: in frames between simulated nodes, and on disk."},
	}
}
