package global

import (
	_ "embed"

	"github.com/firebreak-dev/firebreak/internal/engine/replication"
)

//go:embed dictionary1.bin
var dictionary1 []byte

// dictionaries returns the compression dictionaries for frames of the shards. They
// contain typical changesets; the tables have the same ids in every shard. To change a
// dictionary, append one with a new number; keep the earlier ones while a version that
// uses them may be in the cluster.
func dictionaries() []replication.Dictionary {
	return []replication.Dictionary{{Number: 1, Bytes: dictionary1}}
}
