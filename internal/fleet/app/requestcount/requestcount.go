// Package requestcount adds up the recent requests and errors of apps, by region and release. A proxy, its router
// and the router that judges the fleet each add counts to a [Table], and pass on what [Table.Apps] returns. So
// the same limits hold at every step.
//
// Counts from proxies that are not at home in the machines' region are kept apart. They have limits of their own,
// so no proxy can change or displace what another region's proxies have counted at home.
package requestcount

import (
	"cmp"
	"slices"
	"time"
)

const (
	// Window is the time that counts cover.
	Window = time.Minute

	// RecentWindow is the end of the Window. It shows whether errors still occur.
	RecentWindow = 10 * time.Second

	// SendEvery is how often a proxy sends its counts, while it has any.
	SendEvery = 2 * time.Second

	// MaxApps limits the named apps of one Origin.
	MaxApps = 100

	// MaxReleases limits the named releases of one App.
	MaxReleases = 4
)

// Counts are tries at machines, and the errors among them.
type Counts struct {
	Requests uint64 `json:"requests" doc:"tries at machines in one minute"`
	Errors   uint64 `json:"errors" doc:"of those: a status of 500 or above, a failed try, or a client that gave up"`
}

// Plus returns the sum of two counts.
func (c Counts) Plus(more Counts) Counts {
	return Counts{c.Requests + more.Requests, c.Errors + more.Errors}
}

// Minus returns the counts without a part of them.
func (c Counts) Minus(part Counts) Counts {
	return Counts{c.Requests - part.Requests, c.Errors - part.Errors}
}

// ErrorShare returns the part of the requests that are errors, from 0 to 1.
func (c Counts) ErrorShare() float64 { return float64(c.Errors) / float64(max(1, c.Requests)) }

// PerSecond returns the rate of a count over the Window.
func PerSecond(count uint64) float64 { return float64(count) / Window.Seconds() }

// worstFirst orders by errors, and then by requests.
func worstFirst(a, b Counts) int {
	return cmp.Or(cmp.Compare(b.Errors, a.Errors), cmp.Compare(b.Requests, a.Requests))
}

// Windows has the counts of the Window and of the RecentWindow.
type Windows struct {
	Counts
	Recent Counts `json:"-"`
}

// Plus returns the sums of both windows.
func (w Windows) Plus(more Windows) Windows {
	return Windows{w.Counts.Plus(more.Counts), w.Recent.Plus(more.Recent)}
}

// Origin says where requests went, and which proxies have counted them.
type Origin struct {
	Region  string `json:"region" doc:"of the machines"`
	Foreign bool   `json:"foreign,omitempty" doc:"counted by edges that have another home, or none"`
}

// Key names the counts of one app.
type Key struct {
	App string `json:"app" doc:"empty for the sum of the apps beyond the limit of 100"`
	Origin
}

// Compare orders keys by app and region, with foreign counts last.
func (k Key) Compare(other Key) int {
	order := cmp.Or(cmp.Compare(k.App, other.App), cmp.Compare(k.Region, other.Region))
	switch {
	case order != 0 || k.Foreign == other.Foreign:
		return order
	case k.Foreign:
		return 1
	}
	return -1
}

// App has the counts of one app from one Origin.
type App struct {
	Key
	Windows
	Releases []Release `json:"releases" doc:"those with the most errors first"`
}

// SchemaName names the type in the OpenAPI document.
func (App) SchemaName() string { return "AppRequests" }

// Release has the counts of one release of an app.
type Release struct {
	Name string `json:"release" doc:"empty for requests without a known release, and for the releases beyond the limit of 4"`
	Windows
}

// SchemaName names the type in the OpenAPI document.
func (Release) SchemaName() string { return "ReleaseRequests" }

// Table adds up counts, by app and release.
type Table map[Key]map[string]Windows

// Add adds the counts of a release.
func (t Table) Add(key Key, release string, more Windows) {
	if t[key] == nil {
		t[key] = map[string]Windows{}
	}
	t[key][release] = t[key][release].Plus(more)
}

// Apps returns the sums, those with the most errors first. The apps of an Origin beyond MaxApps become one
// without a name.
func (t Table) Apps() []App {
	var all []App
	for key, releases := range t { // in any order
		all = append(all, appOf(key, releases))
	}
	slices.SortFunc(all, compareApps)
	var out []App
	named := map[Origin]int{}
	others := map[Origin]Windows{}
	for _, a := range all {
		if a.App != "" && named[a.Origin] < MaxApps {
			named[a.Origin]++
			out = append(out, a)
		} else {
			others[a.Origin] = others[a.Origin].Plus(a.Windows)
		}
	}
	for origin, sum := range others { // in any order
		out = append(out, App{Key{Origin: origin}, sum, []Release{{Windows: sum}}})
	}
	slices.SortFunc(out, compareApps)
	return out
}

func compareApps(a, b App) int { return cmp.Or(worstFirst(a.Counts, b.Counts), a.Compare(b.Key)) }

func compareReleases(a, b Release) int {
	return cmp.Or(worstFirst(a.Counts, b.Counts), cmp.Compare(a.Name, b.Name))
}

// appOf sums up an app. Its releases beyond MaxReleases become one without a name.
func appOf(key Key, releases map[string]Windows) App {
	a := App{Key: key}
	for name, counts := range releases { // in any order
		a.Windows = a.Plus(counts)
		if name != "" {
			a.Releases = append(a.Releases, Release{name, counts})
		}
	}
	slices.SortFunc(a.Releases, compareReleases)
	kept := min(len(a.Releases), MaxReleases)
	unnamed := releases[""]
	for _, r := range a.Releases[kept:] {
		unnamed = unnamed.Plus(r.Windows)
	}
	a.Releases = slices.Clone(a.Releases[:kept])
	if unnamed.Requests > 0 {
		a.Releases = append(a.Releases, Release{Windows: unnamed})
		slices.SortFunc(a.Releases, compareReleases)
	}
	return a
}
