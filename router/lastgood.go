package router

import (
	"path/filepath"

	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
)

// LastGood is the name of the file with the copy of the directory, in the data directory.
const LastGood = "directory.last-good"

// LastMachines is the name of the file with the last known machines of the watched apps, in
// the data directory.
const LastMachines = "machines.last-good"

// Other files in the data directory.
const (
	holdsName     = "holds.json"           // the changes that are held back, or denied
	decisionsName = "route-decisions.json" // the operators' decisions about routes
)

// lastGoodFile returns a file in the data directory whose writes are counted. failure is the
// message in the log if one fails.
func (r *Router) lastGoodFile(name, failure string) statefile.File {
	path := filepath.Join(r.cfg.Data, name)
	return statefile.File{Path: path, Report: func(err error) {
		if err != nil {
			r.metrics.saves.WithLabelValues("failed").Inc()
			r.cfg.Logger.Error(failure, "path", path, "err", err)
			return
		}
		r.metrics.saves.WithLabelValues("ok").Inc()
	}}
}
