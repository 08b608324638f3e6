package template

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/renameio/v2"
	"github.com/zeebo/xxh3"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/internal/settings"
)

// One machine, route, certificate or settings file that makes an update fail must not stop the files for all
// others. So the job searches for it, and writes the files without it. Apart from settings, a part that has passed
// before is never blamed: a mistake in the template or in the user's own configuration must not take it away.

type partKind int

// The kinds, in the order in which the search tries them. A part shows in the files only together with
// parts of earlier kinds.
const (
	appPart         partKind = iota // without it, the lists of all apps lack the app
	routePart                       // without it, the route is left out
	poolPart                        // without it, the route is closed
	certificatePart                 // without it, the next best certificate serves
	settingsPart                    // without it, its routes are closed
	machinePart                     // without it, its previous version stays, or it is left out
)

// part is something that the files can do without.
type part struct {
	kind    partKind
	app     string // of an app or a machine
	name    string // an app, a pattern, the paths of files, or REGION/WORKER/ID
	content string // tells its versions apart
	remedy  string // of settings
}

func appPartOf(app string) part { return part{kind: appPart, app: app, name: app} }

func routePartOf(r route.Route) part { return part{kind: routePart, name: r.String()} }

func poolPartOf(host string, r route.Route) part {
	return part{kind: poolPart, name: host + r.Path, content: r.App + " " + r.Service + " " + r.Protocol}
}

func settingsPartOf(s settings.Sum) part {
	return part{kind: settingsPart, name: s.Name(), content: s.Text, remedy: cmp.Or(s.Remedy(), "fix that file")}
}

// hash identifies a part in the stored list of those that have passed, so it must not change.
func (p part) hash() uint64 {
	return xxh3.HashStringSeed(p.content, xxh3.HashStringSeed(p.app+p.name, uint64(p.kind-routePart)))
}

func compareParts(a, b part) int {
	return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.app, b.app), cmp.Compare(a.name, b.name))
}

func sortedParts[V any](parts map[part]V) []part {
	return slices.SortedFunc(maps.Keys(parts), compareParts)
}

// rejection says why the files must do without a part.
type rejection struct {
	err   error // of the rendering, the check or the reload
	alone bool  // no other suspect was in that try
}

// admit notes that a rendering wants a part, and reports whether it may have it.
func (s *snapshot) admit(p part) bool {
	s.parts[p] = true
	return s.rejected[p] == nil
}

func (s *snapshot) rejectsRoute(r route.Route) bool {
	return s.rejected[routePartOf(r)] != nil || s.rejected[poolPartOf(r.Host, r)] != nil
}

// partHistory says which parts the proxy has taken, and which it has refused.
type partHistory struct {
	path      string                     // keeps passed over a restart
	passed    map[uint64]bool            // the hashes of the parts in the proxy's files
	machines  map[part]*catalog.Endpoint // those in the proxy's files, by anyVersion
	templates string                     // the fingerprints of those files' templates; empty before the first files
	rejected  map[part]*rejection
	retryAt   time.Time
}

func (h *partHistory) load(first Spec) {
	h.path = beside(first.To, ".passed")
	if first.scratch != "" {
		h.path = filepath.Join(first.scratch, "passed")
	}
	h.passed = map[uint64]bool{}
	text, _ := os.ReadFile(h.path) // without it, all parts are new
	for word := range strings.FieldsSeq(string(text)) {
		if hash, err := strconv.ParseUint(word, 16, 64); err == nil {
			h.passed[hash] = true
		}
	}
}

// setRejected keeps the rejections of the parts that the last rendering of a snapshot has wanted.
func (h *partHistory) setRejected(seen *snapshot) {
	maps.DeleteFunc(seen.rejected, func(p part, _ *rejection) bool { return !seen.parts[p] })
	h.rejected = seen.rejected
}

// setPassed records that the proxy has taken the last rendering of a snapshot.
func (j *job) setPassed(seen *snapshot, templates string) {
	h := &j.parts
	before := h.passed
	h.templates = templates
	h.machines = seen.machines
	h.passed = make(map[uint64]bool, len(seen.parts))
	for p := range seen.parts {
		if seen.rejected[p] == nil {
			h.passed[p.hash()] = true
		}
	}
	if !j.files.checks() || maps.Equal(before, h.passed) {
		return
	}
	var text []byte
	for _, hash := range slices.Sorted(maps.Keys(h.passed)) {
		text = append(strconv.AppendUint(text, hash, 16), '\n')
	}
	err := renameio.WriteFile(h.path, text, 0o600)
	if err == nil { // at its start, Traefik ignores a directory that has a file which it cannot read
		err = shareLike(j.files[0].To, h.path, 0o640)
	}
	if err != nil {
		j.cfg.Logger.Warn("cannot record which machines and routes have passed the check", "path", h.path, "err", err)
	}
}

// problems describes the rejected parts, except for machines.
func (h *partHistory) problems() (problems []error) {
	formats := map[partKind]string{
		appPart:         "app %s is left out, because the proxy refuses it: %w",
		routePart:       "route %s is left out, because the proxy refuses it: %w",
		poolPart:        "route %s answers 503, because the proxy refuses it: %w",
		certificatePart: "certificate %s is left out until you replace it: %w",
	}
	for _, p := range sortedParts(h.rejected) {
		if p.kind == settingsPart {
			problems = append(problems, fmt.Errorf("the routes of %s answer 503 until you %s: %w", p.name, p.remedy, h.rejected[p].err))
		} else if p.kind != machinePart {
			problems = append(problems, fmt.Errorf(formats[p.kind], p.name, h.rejected[p].err))
		}
	}
	return problems
}
