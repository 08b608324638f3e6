package xds

import (
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/internal/envoyroute"
)

// plan is one state of the routes, on its way to one client. The zero plan has no routes.
type plan struct {
	table    *route.Table
	files    *userFiles
	sites    []route.Site
	private  []backend.Pool
	clusters map[string][]string // names by app

	settings map[string]*trial // by the text of the file
	untried  []*trial
}

// trial is the text of a settings file, and whether the client can use it.
type trial struct {
	path     string              // of the first file with that text
	settings envoyroute.Settings // nil if the text cannot be parsed
	passed   bool
	err      error
}

// newPlan returns a plan in which the settings are untried, unless they have passed before.
func newPlan(table *route.Table, files *userFiles, private map[string]backend.Pool, before map[string]*trial) *plan {
	p := &plan{
		table: table, files: files, sites: files.settings.Split(table.Sites()),
		clusters: map[string][]string{}, settings: map[string]*trial{},
	}
	for _, app := range slices.Sorted(maps.Keys(private)) {
		p.private = append(p.private, private[app])
		p.addCluster(private[app])
	}
	for _, site := range p.sites {
		for _, r := range site.Routes {
			if !r.Vacant() {
				p.addCluster(backend.PoolOf(r))
			}
			if f := files.settings.For(site.Host, r.Path); f != nil && f.Err == nil && p.settings[f.Text] == nil {
				p.addSettings(f.Path, f.Text, before[f.Text])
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

func (p *plan) addSettings(path, text string, before *trial) {
	if before != nil && before.passed {
		p.settings[text] = before
		return
	}
	t := &trial{path: path}
	p.settings[text] = t
	t.settings, t.err = envoyroute.ParseSettings(text)
	if t.err == nil {
		p.untried = append(p.untried, t)
	}
}

// withholdSettings closes the routes that have settings.
func (p *plan) withholdSettings() {
	p.untried = nil
	for text, t := range p.settings {
		if text != "" {
			*t = trial{path: t.path, err: errNeedsSocket}
		}
	}
}

// publicSites returns the sites, in which the routes with unusable settings are closed.
func (p *plan) publicSites(https string) (sites []envoyroute.Site) {
	for _, s := range p.sites {
		site := envoyroute.Site{Host: s.Host}
		if p.files.certificates.For(s.Host) != nil {
			site.HTTPS = https
		}
		for _, r := range s.Routes {
			out := envoyroute.Route{Path: r.Path, Pool: backend.PoolOf(r), Closed: r.Vacant()}
			f := p.files.settings.For(s.Host, r.Path)
			site.MixedSettings = site.MixedSettings || f != p.files.settings.For(s.Host, s.Routes[0].Path)
			switch {
			case f == nil:
			case f.Err != nil || p.settings[f.Text].err != nil:
				out.Closed = true
			default:
				out.Settings = p.settings[f.Text].settings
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
			out.Raise(alarm.XDSSettings, alarm.Args{"file": t.path, "detail": shorten(t.err.Error())})
		}
	}
	return out
}
