// Package applist joins the regions' counts of healthy machines into one list of apps, the worst
// first. A region that was not counted is unknown: it never counts as zero, or as healthy.
package applist

import (
	"cmp"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphealth"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
)

// Status sums up an app.
type Status string

// The statuses. The field App.Status describes them.
const (
	Down         Status = "down"
	Unreachable  Status = "unreachable"
	RequestsFail Status = "requests_fail"
	Short        Status = "short"
	Degraded     Status = "degraded"
	Unknown      Status = "unknown"
	Starting     Status = "starting"
	Healthy      Status = "healthy"
	OutOfService Status = "out_of_service"
)

// Statuses returns all statuses, the worst first.
func Statuses() []Status {
	return []Status{Down, Unreachable, RequestsFail, Short, Degraded, Unknown, Starting, Healthy, OutOfService}
}

// App is one app of the list.
type App struct {
	Name    string          `json:"app"`
	Status  Status          `json:"status" doc:"the first that applies of: down (no machine is healthy), unreachable (none of its regions answers), requests_fail (its errors have risen sharply in a region), short (fewer than half are healthy in a region), degraded (a machine fails or has lost its host), unknown (a region was not counted), starting, healthy, out_of_service"`
	Counted apphealth.Count `json:"counted" doc:"the sum over the regions that were counted"`
	Regions []Part          `json:"regions" doc:"the worst first"`
}

// SchemaName names the type in the OpenAPI document.
func (App) SchemaName() string { return "AppHealth" }

// Part is an app in one region.
type Part struct {
	Region  string           `json:"region"`
	Count   *apphealth.Count `json:"count,omitempty" doc:"absent if the region was not counted"`
	AtLeast uint32           `json:"at_least,omitempty" doc:"without a count: the least number of machines, by the region's last report"`
	Silent  bool             `json:"silent,omitempty" doc:"the region does not answer"`
	Held    bool             `json:"held,omitempty" doc:"the region has withdrawn the app, and the brake holds that"`
}

// SchemaName names the type in the OpenAPI document.
func (Part) SchemaName() string { return "RegionHealth" }

// List has apps, the worst first. It is shared, and never modified.
type List struct {
	Apps     []App             `json:"apps" doc:"by status, then by the share of healthy machines, then by name"`
	More     bool              `json:"more" doc:"more apps follow: raise the parameter 'offset'"`
	Statuses map[Status]int    `json:"statuses" doc:"the number of apps with each status, among all that match the parameter 'name'"`
	Coverage coverage.ByRegion `json:"coverage"`
	Complete bool              `json:"complete"`
}

// SchemaName names the type in the OpenAPI document.
func (List) SchemaName() string { return "AppHealthList" }

// Rank returns the apps, the worst first. compareNames orders equal ones. It keeps the slices.
func Rank(parts map[string][]Part, compareNames func(a, b string) int) []App {
	apps := make([]App, 0, len(parts))
	for name, regions := range parts {
		app := App{Name: name, Regions: regions}
		app.Status, app.Counted = judge(regions...)
		apps = append(apps, app)
	}
	slices.SortFunc(apps, func(a, b App) int { return cmp.Or(compareHealth(a, b), compareNames(a.Name, b.Name)) })
	return apps
}

// WithFailing returns the list in which some apps have the status RequestsFail, unless theirs is worse.
func (l *List) WithFailing(failing map[string]bool) *List {
	if len(failing) == 0 {
		return l
	}
	out := *l
	out.Apps = slices.Clone(l.Apps)
	for i, app := range out.Apps {
		if failing[app.Name] && app.Status != Down && app.Status != Unreachable {
			out.Apps[i].Status = RequestsFail
		}
	}
	slices.SortStableFunc(out.Apps, compareHealth)
	return &out
}

// judge sums up some parts.
func judge(parts ...Part) (_ Status, sum apphealth.Count) {
	var short, unknown, answers bool
	for _, p := range parts {
		answers = answers || !p.Silent
		if p.Count == nil {
			unknown = true
			continue
		}
		short = short || p.Count.IsShort()
		sum = sum.Plus(*p.Count)
	}
	switch {
	case short && sum.Healthy == 0 && !unknown:
		return Down, sum
	case !answers:
		return Unreachable, sum
	case short:
		return Short, sum
	case sum.IsDegraded():
		return Degraded, sum
	case unknown:
		return Unknown, sum
	case sum.Starting > 0:
		return Starting, sum
	case sum.Healthy > 0:
		return Healthy, sum
	}
	return OutOfService, sum
}

func compareHealth(a, b App) int {
	if a.Status != b.Status {
		return slices.Index(Statuses(), a.Status) - slices.Index(Statuses(), b.Status)
	}
	share := func(c apphealth.Count) float64 { return float64(c.Healthy) / float64(max(1, c.All())) }
	return cmp.Compare(share(a.Counted), share(b.Counted))
}

// compareParts orders regions like apps.
func compareParts(a, b Part) int {
	asApp := func(p Part) App {
		status, count := judge(p)
		return App{Status: status, Counted: count}
	}
	return cmp.Or(compareHealth(asApp(a), asApp(b)), cmp.Compare(a.Region, b.Region))
}

// Query selects a page of a list.
type Query struct {
	Name          string // a part of the name; empty for all
	Status        Status // empty for all
	Offset, Limit int
}

// Page returns the selected apps. Only a page has More, Statuses, and its regions in order.
func (l *List) Page(q Query) List {
	page := List{Apps: []App{}, Statuses: map[Status]int{}, Coverage: l.Coverage, Complete: l.Complete}
	for _, app := range l.Apps {
		if !strings.Contains(app.Name, q.Name) {
			continue
		}
		page.Statuses[app.Status]++
		switch {
		case q.Status != "" && app.Status != q.Status:
		case q.Offset > 0:
			q.Offset--
		case len(page.Apps) == q.Limit:
			page.More = true
		default:
			app.Regions = slices.SortedFunc(slices.Values(app.Regions), compareParts)
			page.Apps = append(page.Apps, app)
		}
	}
	return page
}
