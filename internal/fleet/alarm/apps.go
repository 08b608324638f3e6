package alarm

import (
	"regexp"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// maxListedApps limits the apps that one alarm is attributed to.
const maxListedApps = 50

// ListApps returns the argument "app_list", for an alarm whose text names only some of its apps.
func ListApps(apps []fleet.App) string { return QuoteNames(apps[:min(len(apps), maxListedApps)]) }

var quoted = regexp.MustCompile(`"[^"]+"`)

// Apps returns the apps that an alarm is about, sorted.
func (a Alarm) Apps() []string {
	apps := []string{a.Args["app"]}
	if a.Kind == Route {
		apps = append(apps, a.Args["holder"])
	}
	for _, name := range quoted.FindAllString(a.Args["app_list"], maxListedApps) {
		apps = append(apps, strings.Trim(name, `"`))
	}
	slices.Sort(apps)
	return slices.DeleteFunc(slices.Compact(apps), func(app string) bool { return fleet.App(app).Check() != nil })
}
