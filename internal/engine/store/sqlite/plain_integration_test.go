//go:build integration

package sqlite

import "github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"

// LogPages returns how many pages the log of a database has, and how many of them are
// in the file.
func LogPages(path string) (all, moved int) {
	all, moved, _ = dbfile.LogPages(path)
	return all, moved
}
