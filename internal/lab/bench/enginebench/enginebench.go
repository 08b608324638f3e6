// Package enginebench measures the storage engine in this process: its CPU time beside that of
// plain SQLite, and, in the seeded simulator, what replication sends.
package enginebench

import "github.com/firebreak-dev/firebreak/internal/lab/bench"

// Benches returns the benches of this package.
func Benches() []bench.Bench {
	return []bench.Bench{
		{Name: "apply", Run: apply,
			About: "Changesets of peers go into a table of 100,000 rows, beside the same rows in plain SQLite."},
		{Name: "commit", Run: commit,
			About: "1 and 128 goroutines update one row a transaction, beside one writer in plain SQLite."},
		{Name: "spread", Run: spread,
			About: "Simulated regions: random nodes write 200 rows a second in all, without and with 5 % loss."},
		{Name: "bytes", Run: countBytes,
			About: "Bytes of a row of 190: in frames between simulated nodes, and on disk."},
	}
}
