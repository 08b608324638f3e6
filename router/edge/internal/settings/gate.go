package settings

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/google/renameio/v2"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
)

// GateFile is the name of the Gate's file in the edge's data directory.
const GateFile = "settings.json"

// Elsewhere is a file of settings that another edge has.
type Elsewhere struct {
	Pattern string `json:"pattern"`
	Edge    string `json:"edge"`
	Home    string `json:"home"` // of that edge
}

// Names returns the patterns of the files that are not blank. known is false if the directory was never listed.
func (s *Set) Names() (patterns []string, known bool) {
	for _, f := range s.sorted() {
		if !f.isBlank() {
			patterns = append(patterns, f.Pattern.String())
		}
	}
	return patterns, s.unlisted == nil
}

// GateConfig configures a Gate.
type GateConfig struct {
	File   string // keeps the news and the served routes over a restart; empty for none
	Logger *slog.Logger

	Routers func() []string // returns host:port of all routers

	// Ask returns the files of all other edges, and the edges whose files a router does not know.
	Ask func(ctx context.Context, router string) (files []Elsewhere, unknown []string, err error)
}

// Gate keeps an edge from beginning to serve a route while an edge of the claiming region has a file for it that this
// edge lacks. It never holds a route that the edge has served. A nil Gate holds nothing. Safe for concurrent use.
type Gate struct {
	cfg   GateConfig
	asked chan struct{} // gets a value after each answer, and after each round of questions
	saved string        // the text of the file; owned by Run

	mu      sync.Mutex
	news    []Elsewhere
	version int                    // counts the changes of news
	served  map[route.Pattern]bool // this map and the next are replaced, and never modified
	gaps    map[route.Pattern]gap
}

type gateFile struct {
	News   []Elsewhere     `json:"news"`
	Served []route.Pattern `json:"served"`
}

// OpenGate reads the Gate's file. Without one, the routes that the edge remembers count as served.
func OpenGate(cfg GateConfig, remembered *route.Table) *Gate {
	var state gateFile
	data, err := os.ReadFile(cfg.File)
	if err == nil {
		err = json.Unmarshal(data, &state)
	}
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			cfg.Logger.Error("cannot read which routes wait for settings", "err", err)
		}
		for _, r := range remembered.All() {
			state.Served = append(state.Served, r.Pattern)
		}
	}
	g := &Gate{cfg: cfg, asked: make(chan struct{}, 1), news: state.News, served: map[route.Pattern]bool{}}
	for _, p := range state.Served {
		g.served[p] = true
	}
	g.save() // before the edge remembers a route that it holds
	return g
}

// Run asks for news until ctx ends. While no router answers, the last news stays.
func (g *Gate) Run(ctx context.Context) error {
	defer g.save()
	for {
		g.askAll(ctx)
		wakeup.Send(g.asked)
		g.save()
		if backoff.Wait(ctx, patience.SettingsNews) != nil {
			return nil
		}
	}
}

// Asked returns a channel that gets a value once a router has answered, or all have failed.
func (g *Gate) Asked() <-chan struct{} { return g.asked }

// askAll takes new files from each answer at once. It drops a file only if no answer has it, because one router
// may not have heard of an edge yet.
func (g *Gate) askAll(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, patience.SettingsNews)
	defer cancel()
	routers := g.cfg.Routers()
	files := make([][]Elsewhere, len(routers))
	unknown := make([][]string, len(routers))
	errs := make([]error, len(routers)) // other alarms report a router that is down
	var calls sync.WaitGroup
	for i, router := range routers {
		calls.Go(func() {
			files[i], unknown[i], errs[i] = g.cfg.Ask(ctx, router)
			if errs[i] == nil {
				g.hear(files[i], func(Elsewhere) bool { return true })
				wakeup.Send(g.asked)
			}
		})
	}
	calls.Wait()
	if slices.Contains(errs, nil) {
		silent := slices.Concat(unknown...)
		g.hear(slices.Concat(files...), func(old Elsewhere) bool { return slices.Contains(silent, old.Edge) })
	}
}

// hear replaces the news, except for the old files that a function keeps.
func (g *Gate) hear(files []Elsewhere, keeps func(Elsewhere) bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	files = slices.Clone(files)
	for _, old := range g.news {
		if keeps(old) {
			files = append(files, old)
		}
	}
	slices.SortFunc(files, func(a, b Elsewhere) int {
		return cmp.Or(cmp.Compare(a.Pattern, b.Pattern), cmp.Compare(a.Home, b.Home), cmp.Compare(a.Edge, b.Edge))
	})
	if files = slices.Compact(files); !slices.Equal(files, g.news) {
		g.news = files
		g.version++
	}
}

func (g *Gate) save() {
	g.mu.Lock()
	news, served := g.news, g.served
	g.mu.Unlock()
	data, _ := json.Marshal(gateFile{news, sortedPatterns(served)}) // strings cannot fail
	if g.cfg.File == "" || string(data) == g.saved {
		return
	}
	if err := renameio.WriteFile(g.cfg.File, data, 0o600); err != nil {
		g.cfg.Logger.Warn("cannot record which routes wait for settings", "err", err)
		return
	}
	g.saved = string(data)
}

func sortedPatterns[V any](m map[route.Pattern]V) []route.Pattern {
	return slices.SortedFunc(maps.Keys(m), route.ComparePatterns)
}

// Version changes with the news.
func (g *Gate) Version() int {
	if g == nil {
		return 0
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.version
}

// Admit returns the routes of a table that must answer 503, and notes that the edge serves the others.
func (g *Gate) Admit(set *Set, table *route.Table) (held map[route.Pattern]bool) {
	if g == nil {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	var lacking []*File // they stand in the sums, so that an exemption of this edge replaces them
	for _, other := range g.news {
		p, err := route.ParsePattern(other.Pattern)
		if err == nil && set.files[p] == nil && p.Path != challengePath { // only an edge that orders certificates needs that file
			lacking = append(lacking, &File{Pattern: p, Err: fs.ErrNotExist, elsewhere: &other})
		}
	}
	held = map[route.Pattern]bool{}
	served := map[route.Pattern]bool{}
	g.gaps = map[route.Pattern]gap{}
	for _, site := range set.Sites(table, lacking...) {
		for _, p := range site.Parts {
			if g.served[p.Of] || !p.Vacant() {
				served[p.Of] = true
			}
			for _, f := range p.Settings.Files {
				if f.elsewhere == nil || held[p.Of] {
					continue
				}
				held[p.Of] = f.elsewhere.Home == p.Region && !g.served[p.Of]
				if !p.Vacant() {
					g.gaps[p.Of] = gap{*f.elsewhere, route.Route{Pattern: p.Of, App: p.App, Region: p.Region}, held[p.Of]}
				}
			}
		}
	}
	maps.DeleteFunc(served, func(p route.Pattern, _ bool) bool { return held[p] })
	g.served = served
	return held
}

// gap is a route that lacks a file here.
type gap struct {
	Elsewhere
	route route.Route
	held  bool
}

func (g gap) fileName() string { return strings.NewReplacer("/", "+", "*", "_").Replace(g.Pattern) }

func (g *Gate) lastGaps() map[route.Pattern]gap {
	if g == nil {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.gaps
}

// Holds returns why the last Admit has held a route that a function selects, or nil.
func (g *Gate) Holds(selects func(route.Route) bool) error {
	gaps := g.lastGaps()
	for _, p := range sortedPatterns(gaps) {
		if gap := gaps[p]; gap.held && selects(gap.route) {
			return fmt.Errorf("the route %s waits for the settings file %s, which edge %s has", p, gap.fileName(), gap.Edge)
		}
	}
	return nil
}

// Warnings names the routes that the last Admit has held, and those that the edge serves without a file of another edge.
func (g *Gate) Warnings() (out alarm.Findings) {
	gaps := g.lastGaps()
	for _, cause := range []alarm.Cause{alarm.SettingsAwaited, alarm.SettingsMissing} {
		var routes []string
		var first gap
		for _, p := range sortedPatterns(gaps) {
			if gaps[p].held == (cause == alarm.SettingsAwaited) {
				routes = append(routes, p.String())
				first = cmp.Or(first, gaps[p])
			}
		}
		if len(routes) > 0 {
			out.Raise(cause, alarm.Args{"route": routes[0], "file": first.fileName(), "edge": first.Edge, "others": alarm.Abbreviate(routes[1:])})
		}
	}
	return out
}
