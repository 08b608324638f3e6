package checkpoint

import (
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// Order tells a child what to copy. The parent writes it as one line of JSON to
// the child's standard input. The child works until that input ends, which also
// happens when the parent dies.
type Order struct {
	Database string             // path of the database
	To       string             // address of the storage
	Writer   record.Incarnation // incarnation whose database is copied
	State    string             // directory for the child's own files
	MaxBytes int64              // size limit of the node's checkpoints in a directory; zero means the default
	Every    time.Duration      // interval between checkpoints
	Mark     time.Duration      // minimum interval between writes of complete.json
	Patience time.Duration      // how long a disk or the storage may fail before it is reported; a busy database fails now and then
}

// ChildStatus is a child's status. The child writes it as one line of JSON to its
// standard output about once a second, also during a long checkpoint.
// Its JSON keys are fixed: during an upgrade, a node may start a child of another release.
type ChildStatus struct {
	Copied   uint64    // number of the last transaction in the chain; zero before the first checkpoint
	Complete time.Time // everything written before this time is in the chain
	Failure  string    `json:"Trouble"` // why nothing was copied recently; empty if all is well
	Paused   bool      // the failure is a lack of room
	Bytes    int64     // size of the node's checkpoints
	Kept     string    // why old checkpoints could not be removed; empty if they could
	Lost     time.Time // when the child last found that somebody had deleted checkpoints; zero if never
	Survives string    // see address.Address.Survives
}
