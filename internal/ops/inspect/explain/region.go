package explain

import (
	"cmp"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// Region describes what one region answered.
type Region struct {
	Region   string `json:"region"`
	Machines int    `json:"machines"`
	Routable int    `json:"routable"`
	AtLeast  int    `json:"at_least"` // machines in the region's last report; used if the region does not answer
	Because  string `json:"because"`
	AgeMS    int64  `json:"age_ms"` // age of the region's data; negative if unknown
}

// OnlyReported reports whether the region has machines of the app, but does not
// answer to list them.
func (r Region) OnlyReported() bool { return r.Machines == 0 && r.AtLeast > 0 }

// silentRegions lists the regions that reported machines of the app but do not
// answer.
func (a *Answer) silentRegions() (out []Region) {
	for _, r := range a.Regions {
		if r.OnlyReported() {
			out = append(out, r)
		}
	}
	return out
}

// coverageWords describes each coverage state.
var coverageWords = map[string]string{
	"live":         "it answered",
	"pruned":       "it confirms that it runs no machine of this app",
	"stale":        "its last answer is out of date",
	"pruned_stale": "it has not recently confirmed that it runs no machine of this app",
	"timeout":      "it did not answer in time",
	"unreachable":  "it cannot be reached",
	"refused":      "it refused the request",
	"fenced":       "its data has a different generation id than the fleet expects (a restore from backup changes the id)",
	"held":         "it no longer reports the app, but the guard against mass removals (the brake) keeps the app in the global directory",
}

// explainRegions describes each region's answer. Regions with machines that get
// traffic come first.
func (a *Answer) explainRegions(reports map[string]appRegion, around overview.Fleet) {
	for name, c := range a.Coverage {
		r := Region{Region: name, Because: cmp.Or(coverageWords[c.State], c.State), AgeMS: -1}
		if !c.Covered() {
			r.AtLeast = reports[name].AtLeast
		}
		found := alarmOf(around, "region "+name)
		switch {
		case c.AsOfMS > 0:
			r.AgeMS = max(0, time.Now().UnixMilli()-c.AsOfMS)
		case c.AgeMS > 0:
			r.AgeMS = c.AgeMS
		case found != nil && found.AgeMS > 0:
			r.AgeMS = found.AgeMS
		}
		for _, m := range a.Machines {
			if m.Region != name {
				continue
			}
			r.Machines++
			if m.Routable {
				r.Routable++
			}
		}
		r.AtLeast = max(r.AtLeast, r.Machines)
		a.Regions = append(a.Regions, r)
	}
	slices.SortFunc(a.Regions, func(x, y Region) int {
		return cmp.Or(
			cmp.Compare(y.Routable, x.Routable), cmp.Compare(y.Machines, x.Machines),
			cmp.Compare(y.AtLeast, x.AtLeast), cmp.Compare(x.Region, y.Region),
		)
	})
}
