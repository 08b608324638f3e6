package template

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"text/template"
	"time"

	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/internal/acmeorder"
	"github.com/firebreak-dev/firebreak/router/edge/internal/mention"
	"github.com/firebreak-dev/firebreak/router/edge/proxyconfig"
)

// maxText bounds a rendered file, in bytes.
const maxText = 256 << 20

// inputs are the apps and rows that a template uses. They are known only by running it, so a
// template is rendered until it asks for nothing that is missing. Not safe for concurrent use.
type inputs struct {
	cfg         Config
	to          string          // the output file
	rowsChanged chan<- struct{} // of size 1: a query has news

	watched  map[string]watchedApp              // the apps that the template names
	queries  map[string]*query                  // by statement and arguments
	last     *pass                              // what the last rendering used
	complete bool                               // a rendering has had complete answers
	newFile  bool                               // Run has found no older file
	imported map[string]bool                    // the Kubernetes Services whose apps have had a usable answer
	orders   atomic.Pointer[acmeorder.Schedule] // nil unless Run serves a proxy with ACME; other goroutines read it
	scanner  mention.Scanner
	caddy    caddyModules

	nginxLogs mention.LogScanner
	count     atomic.Pointer[Counting] // of the last rendering that has succeeded; other goroutines read it
}

type watchedApp struct {
	release func()
	since   time.Time
}

func newInputs(cfg Config, to string, rowsChanged chan<- struct{}) *inputs {
	return &inputs{
		cfg: cfg, to: to, rowsChanged: rowsChanged, watched: map[string]watchedApp{}, queries: map[string]*query{}, last: &pass{},
		imported: map[string]bool{},
	}
}

// needsAllRegions reports whether a rendering waits until every region was covered. With a home, it
// does so only to protect an older file.
func (in *inputs) needsAllRegions() bool {
	return !in.complete && !in.cfg.Partial && (!in.newFile || in.cfg.Catalog.Home() == "")
}

// render returns the text of a template. If an answer is missing, the error is a
// *backend.WaitError or a *RowsError. New queries run until ctx ends.
func (in *inputs) render(ctx context.Context, from string, seen *snapshot) ([]byte, error) {
	p := newPass(in, seen)
	t, err := load(from, p.functions(ctx))
	if err != nil {
		return nil, err
	}
	p.template = t
	source := survey(t)
	in.last, p.literals, p.hints = p, source.apps, source.warnings
	var out limitedBuffer
	err = t.Execute(&out, root{p})
	clear(p.endpointsByCall)
	in.release(p)
	if p.missing != nil { // err may only follow from it
		return nil, p.missing
	} else if err != nil {
		return nil, errors.New(strings.TrimPrefix(err.Error(), "template: "))
	}
	in.complete = true
	in.count.Store(p.count)
	return out.buffer.Bytes(), nil
}

// load reads and parses a template.
func load(from string, functions template.FuncMap) (*template.Template, error) {
	text, err := proxyconfig.ReadTemplate(from)
	if err != nil {
		return nil, err
	}
	if strings.TrimSpace(text) == "" { // an editor may be writing it
		return nil, fmt.Errorf("%s is empty", from)
	}
	t, err := template.New(from).Option("missingkey=error").Funcs(functions).Parse(text)
	if err != nil {
		return nil, errors.New(strings.TrimPrefix(err.Error(), "template: "))
	}
	return t, nil
}

// Needs says what a template needs.
type Needs struct {
	Proxy   bool // it reads the table [proxy]
	Catalog bool // it calls apps, endpoints, services or kubernetesServices, or needs Routes
	Routes  bool // it calls sites, routes, pools, privateApps or privateSites
	Apps    bool // it calls apps
	Node    bool // it calls sql
	DNS     bool // it calls caddy

	Warnings []string // probable mistakes, each with its line
}

// Inspect parses a template, and returns what it needs.
func Inspect(from string) (Needs, error) {
	all := (&pass{}).functions(context.Background())
	t, err := load(from, all)
	if err != nil {
		return Needs{}, err
	}
	calls := func(names ...string) bool { // the parser refuses a function that it does not know
		others := maps.Clone(all)
		for _, name := range names {
			delete(others, name)
		}
		_, err := load(from, others)
		return err != nil
	}
	routes := calls("caddy", "traefik", "sites", "routes", "pools", "privateApps", "privateSites")
	return Needs{
		Catalog: routes || calls("apps", "endpoints", "services", "kubernetesServices"), Routes: routes, Apps: calls("apps"), Node: calls("sql"),
		DNS: calls("caddy"), Proxy: calls("proxy"), Warnings: survey(t).warnings,
	}, nil
}

// NeedRoutes reports whether one of the templates needs routes. It skips those that it cannot parse.
func NeedRoutes(templates []Spec) bool {
	return slices.ContainsFunc(templates, func(t Spec) bool {
		needs, _ := Inspect(t.From)
		return needs.Routes
	})
}

// ListenersFile returns the output of the first template that reads the table [proxy], or "" for none.
func ListenersFile(templates []Spec) string {
	for _, t := range templates {
		if needs, _ := Inspect(t.From); needs.Proxy {
			return t.To
		}
	}
	return ""
}

// concerns reports whether a change of an app may change the text.
func (in *inputs) concerns(app string) bool {
	if in.last.apps[app] {
		return true
	}
	view, _ := in.cfg.Catalog.Lookup(app)
	if private := in.last.routing.private; private != nil {
		if pool, _ := backend.PrivateApp(app, view); pool != private[app] {
			return true
		}
	}
	return in.last.listed != nil && in.cfg.Apps.Has(app, view)
}

// outdated reports whether an input that sends no news has changed since the last rendering.
func (in *inputs) outdated() bool {
	return slices.ContainsFunc(in.last.outdated, func(changed func() bool) bool { return changed() })
}

// oldRows returns why a query has had no current rows since before a time, or nil.
func (in *inputs) oldRows(before time.Time) error {
	var first *result
	for _, q := range in.queries {
		if r := q.result.Load(); r.has && r.err != nil && r.errSince.Before(before) && (first == nil || r.errSince.Before(first.errSince)) {
			first = r
		}
	}
	if first == nil {
		return nil
	}
	return first.err
}

// release gives up the apps and queries that a pass has not used. A pass that lacked an answer
// or a machine may have skipped some, so they stay.
func (in *inputs) release(p *pass) {
	if (p.missing != nil || p.seen != nil && len(p.seen.rejected) > 0) && len(in.queries) < maxQueries {
		return
	}
	for app, watched := range in.watched {
		if !p.apps[app] {
			watched.release()
			delete(in.watched, app)
		}
	}
	for key, q := range in.queries {
		if !p.queries[key] {
			q.close()
			delete(in.queries, key)
		}
	}
}

func (in *inputs) close() {
	in.release(&pass{})
	if in.cfg.CountKey != "" {
		_ = os.Remove(aliveLinkOf(in.to)) // another process may get this one's id
	}
}

type limitedBuffer struct{ buffer bytes.Buffer }

func (b *limitedBuffer) Write(p []byte) (int, error) {
	if b.buffer.Len()+len(p) > maxText {
		return 0, fmt.Errorf("the template's output is over the limit of %d MiB", maxText>>20)
	}
	return b.buffer.Write(p)
}
