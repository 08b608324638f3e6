package xds

import (
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/internal/envoyroute"
	"github.com/firebreak-dev/firebreak/router/edge/internal/settings"
)

// plan is one state of the routes, on its way to one client. The zero plan has no routes.
type plan struct {
	table    *route.Table
	files    *userFiles
	sites    []settings.Site
	held     map[route.Pattern]bool // see settings.Gate
	private  []backend.Pool
	clusters map[string][]string // names by app

	settings map[string]*trial // by their text
	untried  []*trial
}

// trial is a text of settings, and whether the client can use it.
type trial struct {
	sum      settings.Sum        // the first with that text
	settings envoyroute.Settings // nil if the text cannot be parsed
	passed   bool
	err      error
}

// newPlan returns a plan in which the settings are untried, unless they have passed before.
func newPlan(table *route.Table, files *userFiles, private map[string]backend.Pool, before map[string]*trial) *plan {
	p := &plan{
		table: table, files: files, sites: files.settings.Sites(table), held: files.gate.Admit(files.settings, table),
		clusters: map[string][]string{}, settings: map[string]*trial{},
	}
	for _, app := range slices.Sorted(maps.Keys(private)) {
		p.private = append(p.private, private[app])
		p.addCluster(private[app])
	}
	for _, site := range p.sites {
		for _, r := range site.Parts {
			if !r.Vacant() {
				p.addCluster(backend.PoolOf(r.Route))
			}
			if text := r.Settings.Text; text != "" && p.settings[text] == nil {
				p.addSettings(r.Settings, before[text])
			}
		}
	}
	return p
}

func (p *plan) addCluster(pool backend.Pool) {
	if name := envoyroute.ClusterOf(pool); !slices.Contains(p.clusters[pool.App], name) {
		p.clusters[pool.App] = append(p.clusters[pool.App], name)
	}
}

// addClustersWithoutHosts adds the clusters to which the routes of the previous release lead. A client that still has
// those routes would answer 503 if its first list of clusters lacked them.
func (p *plan) addClustersWithoutHosts() {
	for _, r := range p.table.All() {
		pool := backend.PoolOf(r)
		pool.Host = ""
		p.addCluster(pool)
	}
}

func (p *plan) addSettings(sum settings.Sum, before *trial) {
	if before != nil && before.passed {
		p.settings[sum.Text] = before
		return
	}
	t := &trial{sum: sum}
	p.settings[sum.Text] = t
	t.settings, t.err = envoyroute.ParseSettings(sum.Texts()...)
	if t.err == nil {
		p.untried = append(p.untried, t)
	}
}

// withholdSettings closes the routes that have settings.
func (p *plan) withholdSettings() {
	p.untried = nil
	for _, t := range p.settings {
		*t = trial{sum: t.sum, err: errNeedsSocket}
	}
}

// publicSites returns the sites, in which the routes with unusable settings are closed.
func (p *plan) publicSites(https string) (sites []envoyroute.Site) {
	for _, s := range p.sites {
		site := envoyroute.Site{Host: s.Host, MixedSettings: s.Mixed()}
		if p.files.certificates.For(s.Host) != nil {
			site.HTTPS = https
		}
		for _, r := range s.Parts {
			out := envoyroute.Route{Path: r.Path, Rest: r.Rest, Pool: backend.PoolOf(r.Route), Vacant: r.Vacant(), Closed: p.held[r.Of] || r.Settings.Err != nil}
			if t := p.settings[r.Settings.Text]; t != nil {
				out.Settings = t.settings
				out.Closed = out.Closed || t.err != nil
			}
			site.Routes = append(site.Routes, out)
		}
		sites = append(sites, site)
	}
	return sites
}

// alarms names the settings that Envoy cannot use. The template of the listeners reports unreadable files.
func (p *plan) alarms() (out alarm.Findings) {
	for _, t := range p.settings {
		if t.err != nil {
			out.Raise(alarm.XDSSettings, alarm.Args{"file": t.sum.Name(), "detail": shorten(t.err.Error()), "remedy": t.sum.Remedy()})
		}
	}
	return out
}
