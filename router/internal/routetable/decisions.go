package routetable

import (
	"encoding/json"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/decision"
	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

const (
	saveEvery    = 2 * time.Second // shortest time between two writes
	maxFileBytes = 1 << 30
)

type decisionFile struct {
	Fleet     string           `json:"fleet"`
	Decisions []route.Decision `json:"decisions"`
}

// Decisions is the router's copy of the operators' decisions about routes. The zero value has none.
// Only one goroutine may merge; anybody may read.
type Decisions struct {
	latest atomic.Pointer[globalv1.RouteDecisions] // nil before the first decision
}

func (d *Decisions) all() []route.Decision { return decision.Decode(d.latest.Load()) }

// Latest returns the decisions, or nil before the first one. The pointer changes only when they do.
// The caller must not modify the result.
func (d *Decisions) Latest() *globalv1.RouteDecisions { return d.latest.Load() }

// Merge adds the decisions that a global node has sent.
func (d *Decisions) Merge(received *globalv1.RouteDecisions) {
	own := d.all()
	if next := decision.Merge(own, decision.Decode(received), time.Now()); !slices.Equal(own, next) {
		d.latest.Store(decision.Encode(next))
	}
}

// OpenFile reads the decisions of the previous run, and returns their saver.
func (d *Decisions) OpenFile(file statefile.File, fleetName string, log *slog.Logger) *statefile.Saver {
	saved, err := statefile.ReadJSON[decisionFile](file.Path, maxFileBytes)
	if err != nil {
		log.Error("cannot read the decisions about routes: waiting for a global node to send them", "path", file.Path, "err", err)
	} else if saved.Fleet == fleetName {
		d.Merge(decision.Encode(saved.Decisions))
	}
	var encoded *globalv1.RouteDecisions
	var content []byte
	return &statefile.Saver{File: file, Every: saveEvery, Content: func(bool) []byte {
		if latest := d.latest.Load(); latest != encoded {
			encoded = latest
			content, _ = json.Marshal(decisionFile{fleetName, decision.Decode(latest)}) // cannot fail: the times are checked
		}
		return content
	}}
}
