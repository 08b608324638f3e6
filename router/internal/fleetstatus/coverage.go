package fleetstatus

import (
	"context"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
)

// WatchCoverage records when a region becomes covered or stops being covered, until ctx
// ends. It uses the directory only.
func (m *Monitor) WatchCoverage(ctx context.Context) error {
	covered := map[fleet.Region]bool{}
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		for _, name := range m.cfg.Directory.Names() {
			st, ok := m.cfg.Directory.AppStatus(name, "")
			if !ok {
				continue
			}
			was, known := covered[name]
			is := st.Part.State.Covered()
			if !known && !is {
				continue // not covered since the router's start: no change to record
			}
			if covered[name] = is; known && was != is {
				text := "is covered again"
				if !is {
					text = "is not covered: " + coverageText(st.Part)
				}
				m.cfg.Changes.Add(history.Change{What: "region", Region: string(name), Text: text, Good: is})
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}

func coverageText(p coverage.Part) string {
	if p.Detail != "" {
		return p.Detail
	}
	return "none of its gateway nodes confirms that its directory entries are current"
}
