package router

import (
	"encoding/json"
	"errors"
	"io/fs"
	"slices"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/decision"
	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

// decisionsName is the file in the data directory with the operators' decisions about routes.
const decisionsName = "route-decisions.json"

type decisionFile struct {
	Fleet     string           `json:"fleet"`
	Decisions []route.Decision `json:"decisions"`
}

// routeDecisions is the router's copy of those decisions. Only the follower merges; anybody may read.
type routeDecisions struct {
	latest atomic.Pointer[globalv1.RouteDecisions] // nil before the first decision
}

func (r *routeDecisions) all() []route.Decision { return decision.Decode(r.latest.Load()) }

func (r *routeDecisions) merge(received *globalv1.RouteDecisions) {
	own := r.all()
	if next := decision.Merge(own, decision.Decode(received), time.Now()); !slices.Equal(own, next) {
		r.latest.Store(decision.Encode(next))
	}
}

// open reads the decisions of the previous run, and returns their saver.
func (r *routeDecisions) open(cfg Config, m *metrics) *statefile.Saver {
	file := lastGoodFile(cfg, m, decisionsName, "cannot save the decisions about routes")
	var saved decisionFile
	data, err := statefile.Read(file.Path, maxFileBytes)
	if err == nil {
		err = json.Unmarshal(data, &saved)
	}
	switch {
	case err == nil && saved.Fleet == cfg.Fleet:
		r.merge(decision.Encode(saved.Decisions))
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		cfg.Logger.Error("cannot read the decisions about routes: waiting for a global node to send them", "path", file.Path, "err", err)
	}
	var encoded *globalv1.RouteDecisions
	var content []byte
	return &statefile.Saver{File: file, Every: saveEvery, Content: func(bool) []byte {
		if latest := r.latest.Load(); latest != encoded {
			encoded = latest
			content, _ = json.Marshal(decisionFile{cfg.Fleet, decision.Decode(latest)}) // cannot fail: the times are checked
		}
		return content
	}}
}
