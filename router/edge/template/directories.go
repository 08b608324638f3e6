package template

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/internal/certdir"
	"github.com/firebreak-dev/firebreak/router/edge/internal/settings"
)

// userFiles is the content of the directories of certificates and settings at one time.
type userFiles struct {
	certificates *certdir.Set
	settings     *settings.Set
	news         int // the version of what other edges have
}

// directories polls the directories of certificates and settings.
type directories struct {
	certificates *certdir.Dir
	settings     *settings.Dir
	gate         *settings.Gate
	last         userFiles
}

func newDirectories(cfg Config, files []Spec) directories {
	d := directories{certificates: certdir.New(cfg.Proxy.Certificates), settings: settings.New(cfg.Proxy.Settings, cfg.Proxy.Kind), gate: cfg.Gate}
	d.certificates.Restore(CertificateCopies(files), time.Now())
	return d
}

// CertificateCopies returns the directories that have copies of the certificates in use.
func CertificateCopies(files []Spec) (dirs []string) {
	for _, spec := range files {
		dirs = append(dirs, attachmentsOf(spec.To))
	}
	return dirs
}

// CheckRestart returns what an edge that starts now could not serve with these directories of certificates
// and settings. A running edge hides such problems, because it keeps what it has last read.
func CheckRestart(proxy backend.Proxy, files []Spec) error {
	errs := []error{settings.New(proxy.Settings, proxy.Kind).Read().Unusable()}
	_, err := os.Stat(proxy.Certificates)
	hasCopies := func(dir string) bool { return len(certdir.New(dir).Read(time.Now()).All()) > 0 }
	if proxy.Certificates != "" && err != nil && slices.ContainsFunc(CertificateCopies(files), hasCopies) {
		errs = append(errs, fmt.Errorf("the proxy would lose its certificates: restore the directory proxy.certificates: %w", err))
	}
	return errors.Join(errs...)
}

// CheckUpgrade returns an error for each settings file whose meaning an upgrade of the edge would change.
func CheckUpgrade(proxy backend.Proxy) error {
	return settings.New(proxy.Settings, proxy.Kind).Read().Reinterpreted()
}

// read reports whether something has changed since the last call.
func (d *directories) read() bool {
	before := d.last
	d.last = userFiles{d.certificates.Read(time.Now()), d.settings.Read(), d.gate.Version()}
	return d.last != before
}

func (j *job) usesRoutes() bool {
	return slices.ContainsFunc(j.targets, func(t *target) bool {
		return t.inputs.last.routing.sites != nil || t.inputs.last.routing.usable != nil
	})
}

// maxProblems is how many problems an alarm describes.
const maxProblems = 3

// partProblem returns the first problems of apps, routes, certificates and settings files, or nil.
func (j *job) partProblem(seen *snapshot) error {
	problems := j.parts.problems()
	if j.usesRoutes() {
		table := backend.Routes(j.cfg.Catalog) // Envoy's template reads no routes
		// An alarm is cut at a limit, and the proxy's output can be long, so that comes last.
		problems = slices.Concat(seen.user.settings.Problems(table), seen.user.certificates.Problems(), problems)
	}
	switch len(problems) {
	case 0:
		return nil
	case 1:
		return fmt.Errorf("with a problem: %w", problems[0])
	}
	var texts []string
	for i, err := range problems[:min(len(problems), maxProblems)] {
		texts = append(texts, fmt.Sprintf("(%d) %v", i+1, err))
	}
	if len(problems) > maxProblems {
		return fmt.Errorf("with %d problems, of which these are the first %d: %s", len(problems), maxProblems, strings.Join(texts, "; "))
	}
	return fmt.Errorf("with %d problems: %s", len(problems), strings.Join(texts, "; "))
}

// unmatchedSettings lists the settings files that apply to no route of a table. It is never modified.
type unmatchedSettings struct {
	table    *route.Table
	settings *settings.Set
	paths    []string
}

// findUnmatchedSettings updates j.unmatched. It uses no rendering, because Envoy's template reads no routes.
func (j *job) findUnmatchedSettings() {
	if !j.cfg.Routes || !j.usesRoutes() || backend.Ready(j.cfg.Catalog, true, catalog.AllApps) != nil {
		return
	}
	table := backend.Routes(j.cfg.Catalog)
	set := j.directories.last.settings
	if last := j.unmatched.Load(); last == nil || last.table != table || last.settings != set {
		j.unmatched.Store(&unmatchedSettings{table, set, set.Unused(table)})
	}
}

// unmatchedAlarm names the settings files without a route. A mistyped name leaves a route without its login.
func (r *Renderer) unmatchedAlarm() (out alarm.Findings) {
	for _, j := range r.jobs {
		if u := j.unmatched.Load(); u != nil && len(u.paths) > 0 {
			out.Raise(alarm.SettingsUnmatched, alarm.Args{"names": alarm.JoinNames(u.paths)})
			break // all jobs read the same directory
		}
	}
	return out
}

func (j *job) publishUserFiles() {
	if j.usesRoutes() {
		j.user.Store(new(j.directories.last))
	}
}

// UserFiles returns the user's certificates and settings. Both are nil until a template has used routes.
func (r *Renderer) UserFiles() (*certdir.Set, *settings.Set) {
	for _, j := range r.jobs {
		if u := j.user.Load(); u != nil { // all jobs read the same directories
			return u.certificates, u.settings
		}
	}
	return nil, nil
}

// Refuses reports whether the proxy refuses some settings.
func (r *Renderer) Refuses(s settings.Sum) bool {
	return slices.ContainsFunc(r.jobs, func(j *job) bool {
		seen := j.accepted.Load()
		return seen != nil && seen.rejected[settingsPartOf(s)] != nil
	})
}
