// Package enginebench measures the storage engine in this process: its CPU time beside that of
// plain SQLite, and, in the seeded simulator, what replication sends.
package enginebench

import "github.com/firebreak-dev/firebreak/internal/lab/bench"

// Benches returns the benches of this package.
func Benches() []bench.Bench {
	return []bench.Bench{
		{Name: "apply", Run: apply,
			About: "Applies changesets from peers to a table of 100,000 rows, compared with plain SQLite."},
		{Name: "commit", Run: commit,
			About: "1 and 128 goroutines update one row per transaction, compared with one writer in plain SQLite."},
		{Name: "spread", Run: spread,
			About: "Simulated regions: random nodes write 200 rows a second in total, with and without 5 % packet loss."},
		{Name: "bytes", Run: countBytes,
			About: "Size of a 190-byte row on the wire between simulated nodes, and on disk."},
	}
}
