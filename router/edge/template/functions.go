package template

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/template"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

// pass is one rendering of a template. It notes what the template uses.
type pass struct {
	inputs     *inputs
	seen       *snapshot
	literals   map[string]bool // the apps that the template's own text names
	apps       map[string]bool
	listed     []Text // result of the function apps; nil if it was not called
	queries    map[string]bool
	missing    error    // the first answer that it lacked
	unanswered error    // the first app that it has rendered without an answer
	hints      []string // probable mistakes, such as why a list of endpoints is empty

	endpointsByCall map[endpointsCall][]Endpoint // emptied when the rendering ends

	routing  routing
	outdated []func() bool // each reports whether an input outside the catalog's apps has changed

	template  *template.Template
	attached  map[string]bool   // the names of its attachments
	attaching bool              // it is rendering an attachment
	poolFiles map[string]string // the texts of Caddy's pool files, by name; nil if it uses none

	count *Counting // nil unless it has asked how to count
}

// snapshot keeps what the passes of one update have read from the catalog. So all parts of a
// proxy's files show the same machines, although the catalog changes meanwhile.
type snapshot struct {
	listed []string // nil until a pass has listed the apps
	views  map[string]catalog.View

	machines map[part]*catalog.Endpoint // those that the last rendering has used, by anyVersion
	before   map[part]*catalog.Endpoint // those in the proxy's files

	routes      *route.Table            // nil until a pass has used them
	private     map[string]backend.Pool // by app; nil until a pass has used them
	waitingApps map[string]bool         // those that the private listener gets later, with their routes: see burst
	user        userFiles
	parts       map[part]bool       // those that the last rendering has wanted
	rejected    map[part]*rejection // those that it must do without
	drained     bool                // the files make the health URL fail
	definesApps string              // the output file that gets the mentioned apps
}

func (j *job) newSnapshot() *snapshot {
	j.directories.read()
	seen := &snapshot{
		views: map[string]catalog.View{}, user: j.directories.last, parts: map[part]bool{}, rejected: map[part]*rejection{},
		machines: map[part]*catalog.Endpoint{}, before: j.parts.machines,
	}
	maps.Copy(seen.rejected, j.parts.rejected)
	return seen
}

// lookup returns the answer about an app. A pass that lacks an answer adds nothing to the
// snapshot, because the next pass may find that answer.
func (p *pass) lookup(app string) catalog.View {
	view, ok := p.seen.views[app]
	if !ok {
		view, _ = p.inputs.cfg.Catalog.Lookup(app)
		if p.missing == nil && view.Whole {
			p.seen.views[app] = view
		}
	}
	return view
}

// maxHints bounds the hints of one pass, because every machine could cause one.
const maxHints = 100

func (p *pass) hint(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); len(p.hints) < maxHints && !slices.Contains(p.hints, text) {
		p.hints = append(p.hints, text)
	}
}

func newPass(in *inputs, seen *snapshot) *pass {
	return &pass{
		inputs: in, seen: seen, apps: map[string]bool{}, queries: map[string]bool{}, attached: map[string]bool{},
		endpointsByCall: map[endpointsCall][]Endpoint{},
	}
}

// functions returns the functions of templates. docs/reference/edge.md lists them.
func (p *pass) functions(ctx context.Context) template.FuncMap {
	return template.FuncMap{
		"apps":      p.appNames,
		"endpoints": p.endpoints,
		"services":  p.services,
		"sql":       func(statement string, args ...any) ([]Row, error) { return p.sql(ctx, statement, args) },
		"json":      toJSON,
		"raw":       raw,
		"split":     split,
		"matches":   matches,
		"int":       toInt,
		"index":     index,
		"slice":     slice,
		"env":       p.env,
		"hostname":  os.Hostname,
		"every":     p.every,

		"caddy":        p.caddy,
		"traefik":      p.traefik,
		"sites":        p.sites,
		"routes":       p.routes,
		"pools":        p.pools,
		"privateApps":  p.privateApps,
		"privateSites": p.privateSites,
		"certificates": p.certificates,
		"proxy":        p.proxy,
		"counting":     p.counting,
		"counted":      p.counted,
		"drained":      p.drained,
		"caddyHas":     func(module string) (bool, error) { return p.caddyHas(ctx, module) },
		"attachment":   p.attachment,
		"alike":        alike,
		"indent":       indent,

		"kubernetesServices": p.kubernetesServices,
	}
}

// env returns a variable of the environment. The operator has set it, so as the name of an app it
// counts like a literal.
func (p *pass) env(name string) string {
	value := os.Getenv(name)
	p.literals[value] = true
	return value
}

var errNoCatalog = errors.New("not connected to a router, because no template needed one at startup: restart the command")

// await notes apps as used, and as missing unless they have an answer.
func (p *pass) await(apps ...string) {
	for _, app := range apps {
		p.apps[app] = true
	}
	in := p.inputs
	p.missing = cmp.Or(p.missing, backend.Ready(in.cfg.Catalog, in.needsAllRegions(), apps...))
}

func (p *pass) appNames() ([]Text, error) {
	cfg := p.inputs.cfg
	switch {
	case cfg.Catalog == nil:
		return nil, errNoCatalog
	case len(cfg.Apps) == 0:
		return nil, errors.New(`no apps are configured: name some, or "*" for all, in the key 'apps' or with --apps`)
	case p.listed == nil:
		p.await(cfg.Apps...)
		p.listed = []Text{}
		names := p.seen.listed
		if names == nil {
			names = append([]string{}, cfg.Apps.List(cfg.Catalog)...)
		}
		if p.missing == nil {
			p.seen.listed = names
		}
		for _, app := range names {
			p.apps[app] = true
			if slices.Contains(cfg.Apps, app) || p.seen.admit(appPartOf(app)) {
				p.listed = append(p.listed, Text(app))
			}
		}
	}
	return p.listed, nil
}

// view returns the answer about an app, and watches the app from now on. name is what the template
// has written for it.
func (p *pass) view(name any, app string) (catalog.View, error) {
	in, literal := p.inputs, p.isLiteral(name)
	if in.cfg.Catalog == nil {
		return catalog.View{}, errNoCatalog
	}
	if err := fleet.App(app).Check(); err != nil {
		return catalog.View{}, p.badName(name, err)
	}
	if _, listed := slices.BinarySearch(p.listed, Text(app)); listed {
		return p.lookup(app), nil
	}
	watched, ok := in.watched[app]
	if !ok {
		release, err := in.cfg.Catalog.Hold(app)
		if err != nil {
			return catalog.View{}, p.badName(name, err)
		}
		watched = watchedApp{release, time.Now()}
		in.watched[app] = watched
	}
	if !literal && in.complete && time.Since(watched.since) >= patience.NewApp {
		p.apps[app], p.unanswered = true, cmp.Or(p.unanswered, backend.Ready(in.cfg.Catalog, false, app))
	} else {
		p.await(app)
	}
	return p.lookup(app), nil // not older than what await saw
}

// isLiteral reports whether the template's own text names an app. Any other name may come from a
// row or from metadata, also a string: printf makes one of a Text.
func (p *pass) isLiteral(name any) bool {
	app, ok := name.(string)
	return ok && p.literals[app]
}

// badName returns the error about an app that cannot be watched, if the template names it. A
// computed name only causes a hint, because one bad row must not stop the file.
func (p *pass) badName(name any, err error) error {
	if p.isLiteral(name) {
		return err
	}
	if raw(name) != "" {
		p.hint("the template computed an app name that cannot be looked up, so that app has no endpoints: %.200s", err)
	}
	return nil
}

func (p *pass) services(app any) ([]Text, error) {
	view, err := p.view(app, raw(app))
	return texts(endpoint.Services(p.seen.candidates(view.Endpoints))), err
}

func toJSON(v any) (string, error) {
	if s, ok := v.(string); ok {
		v = Text(s)
	}
	b, err := json.Marshal(v)
	if err != nil {
		return "", fmt.Errorf("cannot encode as JSON: %w", err)
	}
	return string(b), nil
}

// split returns the parts of a text between separators, without spaces around them and
// without empty ones.
func split(separator string, text any) []Text {
	var parts []string
	for part := range strings.SplitSeq(raw(text), separator) {
		if part = strings.TrimSpace(part); part != "" {
			parts = append(parts, part)
		}
	}
	return texts(parts)
}

// matches reports whether a whole text fits a regular expression.
func matches(pattern string, text any) (bool, error) {
	return regexp.MatchString(`\A(?:`+pattern+`)\z`, raw(text))
}

// toInt returns the whole number in a text, or standard if it has none.
func toInt(standard int, text any) int {
	if n, err := strconv.Atoi(raw(text)); err == nil {
		return n
	}
	return standard
}

func texts(list []string) []Text {
	out := make([]Text, len(list))
	for i, s := range list {
		out[i] = Text(s)
	}
	return out
}
