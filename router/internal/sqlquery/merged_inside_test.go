package sqlquery

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/router/directory"
)

func TestAMergedStatementPrunesOnlyForAnAppThatTheDirectoryHas(t *testing.T) {
	prune := newPrune(func(app fleet.App) []directory.AppStatus {
		pruned := coverage.Part{State: coverage.Pruned}
		iad := directory.AppStatus{Region: "iad", Part: pruned}
		if app == "web" {
			iad = directory.AppStatus{Region: "iad", Class: 1, Part: coverage.Part{State: coverage.Live}}
		}
		return []directory.AppStatus{{Region: "ams", Part: pruned}, iad}
	})
	for _, region := range []fleet.Region{"ams", "iad", "removed"} {
		for _, app := range []fleet.App{"web", "new"} {
			if _, got := prune(region, app); got != (region == "ams" && app == "web") {
				t.Errorf("%s in %s: pruned is %v", app, region, got)
			}
		}
	}
}
