package table

import (
	_ "embed"

	"github.com/firebreak-dev/firebreak/internal/engine/replication"
)

//go:embed dictionary1.bin
var dictionary1 []byte

// Dictionaries returns the compression dictionaries for frames of a region's cluster.
// They contain typical changesets of the built-in tables. To change a dictionary,
// append one with a new number; keep the earlier ones while a version that uses them
// may be in a cluster.
func Dictionaries() []replication.Dictionary {
	return []replication.Dictionary{{Number: 1, Bytes: dictionary1}}
}
