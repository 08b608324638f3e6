package machineindex

import (
	"slices"
	"unique"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphealth"
)

// maxExamples limits the machines of one condition that a Summary names.
const maxExamples = 5

// Summary describes the current machines of an app.
type Summary struct {
	apphealth.Count
	Images   []string                      // sorted, without duplicates
	Examples map[apphealth.Condition][]Key // the first machines of each condition but Healthy, sorted
}

// Summarize visits each machine of an app.
func (x *Index) Summarize(app fleet.App, hostOf func(fleet.Worker) apphealth.Host) Summary {
	out := Summary{Examples: map[apphealth.Condition][]Key{}}
	listed := map[unique.Handle[string]]bool{{}: true}
	for k, condition := range x.Conditions(app, hostOf) {
		out.Add(condition)
		if image := x.entryOf(k).image; !listed[image] {
			listed[image] = true
			out.Images = append(out.Images, image.Value())
		}
		if condition == apphealth.Healthy {
			continue
		}
		keys := out.Examples[condition]
		if at, _ := slices.BinarySearchFunc(keys, k, Key.Compare); at < maxExamples {
			out.Examples[condition] = slices.Insert(keys[:min(len(keys), maxExamples-1)], at, k)
		}
	}
	slices.Sort(out.Images)
	return out
}
