package routetable

import (
	"context"
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

func TestDecisionsSurviveAnEmptyGlobalNodeAndAColdStart(t *testing.T) {
	file := statefile.File{Path: filepath.Join(t.TempDir(), "decisions.json"), Report: func(error) {}}
	log := slog.New(slog.DiscardHandler)
	var first, second, foreign Decisions
	saver := first.OpenFile(file, "acme", log)
	first.Merge(&globalv1.RouteDecisions{Decisions: []*globalv1.RouteDecision{{Route: "a.x", App: "web", AtUnixMs: 1}}})
	first.Merge(&globalv1.RouteDecisions{})
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := saver.Run(ended); err != nil {
		t.Fatal(err)
	}
	second.OpenFile(file, "acme", log)
	foreign.OpenFile(file, "other", log)
	if len(second.all()) != 1 || len(foreign.all()) != 0 {
		t.Errorf("the same fleet has %v, another %v", second.all(), foreign.all())
	}
}
