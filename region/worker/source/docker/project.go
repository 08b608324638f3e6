package docker

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
)

// member is a container of a Compose project. It holds its app while it exists, also if it has stopped.
type member struct {
	id, app  string
	project  string
	created  time.Time
	together []string // the projects that its label firebreak.projects names
}

// memberOf returns the zero member unless Compose has created the container.
func memberOf(id, app string, labels map[string]string, created time.Time) member {
	if composeApp(labels) == "" {
		return member{}
	}
	together := strings.Fields(strings.ReplaceAll(labels[prefix+"projects"], ",", " "))
	return member{id, app, labels[composeProject], created, together}
}

// stoppedMembers returns the members that do not run, and can be started.
func (cfg Config) stoppedMembers(all []summary) (members []member) {
	for _, c := range all {
		if alive(c.State) || c.State == "removing" || c.State == "dead" || !cfg.considers(c.Labels) {
			continue
		}
		if l, err := parseLabels(c.Labels); err == nil {
			latest := time.Unix(c.Created+1, 0) // the list has only whole seconds
			members = append(members, memberOf(c.ID, cmp.Or(l.settings.App, composeApp(c.Labels)), c.Labels, latest))
		}
	}
	return members
}

// admits reports whether m may share an app with o. The label must name both projects, so that it means
// nothing in a copy of the Compose file that runs under a third name.
func (m member) admits(o member) bool {
	return m.project == o.project || slices.Contains(m.together, m.project) && slices.Contains(m.together, o.project)
}

// refusals has the containers that were refused because another project had their app. They stay refused
// while they exist, also after a restart of the daemon. Otherwise the next deploy of that project would
// make them the oldest, and hand them its app.
type refusals struct {
	path    string            // of the file; empty means none
	holders map[string]string // by container id: the project that had the app; nil until the file is read
	unsaved bool
	err     error // of the last attempt to save
}

const maxRefusalsFile = 16 << 20

func (r *refusals) load() error {
	if r.holders != nil {
		return nil
	}
	saved, err := statefile.ReadJSON[map[string]string](r.path, maxRefusalsFile)
	if err != nil {
		return fmt.Errorf("%w: remove the containers of refused Compose projects, and then this file", err)
	}
	r.holders = map[string]string{}
	maps.Copy(r.holders, saved)
	return nil
}

func (r *refusals) save() {
	if !r.unsaved || r.path == "" {
		return
	}
	text, _ := json.Marshal(r.holders)           // cannot fail for strings
	_ = os.MkdirAll(filepath.Dir(r.path), 0o750) // the write reports a missing directory
	r.unsaved = !statefile.File{Path: r.path, Report: func(err error) { r.err = err }}.Write(text)
}

// keepOnly forgets the containers that are not among all that exist.
func (r *refusals) keepOnly(all []summary) {
	for id := range r.holders {
		if !slices.ContainsFunc(all, func(c summary) bool { return c.ID == id }) {
			delete(r.holders, id)
			r.unsaved = true
		}
	}
}

// judge gives each app to the project with its oldest container that is not refused, and refuses the others.
func (r *refusals) judge(known map[string]*entry, stopped []member) {
	members := slices.Clone(stopped)
	for _, e := range known {
		members = append(members, e.member)
	}
	members = slices.DeleteFunc(members, func(m member) bool { return m.app == "" || r.holders[m.id] != "" })
	slices.SortFunc(members, func(a, b member) int { return cmp.Or(a.created.Compare(b.created), cmp.Compare(a.id, b.id)) })
	oldest := map[string]member{} // by app
	for _, m := range members {
		holder, taken := oldest[m.app]
		if !taken {
			oldest[m.app] = m
		} else if !holder.admits(m) && !m.admits(holder) {
			r.holders[m.id] = holder.project
			r.unsaved = true
		}
	}
}

// explain returns why a container is refused, or nil.
func (r *refusals) explain(e *entry) error {
	holder := r.holders[e.id]
	if holder == "" || e.app() == "" {
		return nil
	}
	err := fmt.Errorf("the Compose project %[1]s had the app %[2]s before the project %[3]s: "+
		"give %[3]s another app with the label firebreak.app; or, if both are to share the requests, add the label firebreak.projects=%[1]s,%[3]s; "+
		"or, if %[3]s replaces %[1]s, run 'docker compose -p %[1]s down', and then 'docker compose -p %[3]s up -d --force-recreate'", holder, e.app(), e.member.project)
	if r.err != nil {
		return fmt.Errorf("%w; a restart of the daemon would forget this, so correct the key 'docker.data': %w", err, r.err)
	}
	return err
}

// app returns the app of a container, or "" if it cannot be published.
func (e *entry) app() string { return cmp.Or(e.machine.App, e.onIPv6.App) }
