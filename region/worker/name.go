package worker

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
)

// AppName returns the name under which an app is published. A valid name stays as it is. In others,
// letters become lower case, each run of characters other than a-z, 0-9, "-" and "_" becomes one
// "-", and "-" and "_" are removed at both ends. A name over 63 bytes is cut, and ends in a hash.
// The result is empty if no letter or digit is left.
func AppName(name string) string {
	if fleet.App(name).Check() == nil {
		return name
	}
	words := strings.FieldsFunc(strings.ToLower(name), func(r rune) bool {
		return !(r >= 'a' && r <= 'z' || r >= '0' && r <= '9' || r == '-' || r == '_')
	})
	return cut(strings.Trim(strings.Join(words, "-"), "-_"), fleet.MaxAppName)
}

// checkStrictNames returns an error if a name of a machine may be mistaken for another.
func checkStrictNames(m *Machine) error {
	if app := AppName(m.App); app != m.App && app != "" { // plainRow refuses a name of which nothing is left
		return fmt.Errorf("the app name %.80q would become %s, which other names may become too: "+
			"rename the app, with at most %d of the characters a-z, 0-9, - and _, and a letter or digit at both ends", m.App, app, fleet.MaxAppName)
	}
	return checkServiceNames(m.Services)
}

// checkServiceNames returns an error if proxies cannot tell two ports apart. They ignore letter case,
// and a service without a name counts as "http".
func checkServiceNames(services []Service) error {
	if len(services) < 2 {
		return nil
	}
	named := map[string]Service{}
	for _, s := range services {
		name := endpoint.Format(endpoint.Service{Name: s.Name, Protocol: s.Protocol})
		if first, ok := named[name]; ok && first.Port != s.Port {
			return fmt.Errorf("the services %.40q at port %d and %.40q at port %d both count as %.40q: rename one",
				first.Name, first.Port, s.Name, s.Port, name)
		}
		named[name] = s
	}
	return nil
}

// hashRoom is the length of the hash, with its hyphen, at the end of a text that was cut.
const hashRoom = 9

// cut returns text in at most limit bytes. Texts that differ stay different.
func cut(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	sum := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%s-%x", strings.ToValidUTF8(text[:limit-hashRoom], ""), sum[:4])
}

// machineID returns the id under which a machine is published.
func (at place) machineID(s *sourceState, id string) string {
	if !s.Local || id == "" {
		return id
	}
	return cut(id, at.idRoom(s)) + "." + at.worker + "." + at.region
}

// idRoom returns how many bytes of a published id are left for the id in a local source.
func (at place) idRoom(s *sourceState) int {
	room := fleet.MaxMachineID - len("..") - len(at.worker) - len(at.region)
	if s.Shared { // all replicas must cut it alike
		room -= fleet.MaxNodeName - len(at.worker)
	}
	return room
}

// hasPrefix reports whether a machine's id in its source may begin with prefix. An adopted machine has
// only its published id, which may be cut.
func (at place) hasPrefix(e *entry, prefix string) bool {
	if !e.described && e.source.Local {
		prefix = prefix[:min(len(prefix), at.idRoom(e.source)-hashRoom)]
	}
	return strings.HasPrefix(e.given.ID, prefix)
}

// appNames says which of the names that map to one app may use it. The key is the app.
type appNames map[string]nameOwner

type nameOwner struct {
	name  string
	right nameRight
	rival string // another name with the same right; then neither may use the app
}

// nameRight orders the names that map to one app.
type nameRight int

const (
	mapped    nameRight = iota + 1
	exact               // it needs no mapping
	published           // machines have it already, and must not lose their traffic to a newcomer
)

// appNames weighs the names in the list of s, and those of the other sources' machines.
func (h *host) appNames(s *sourceState) appNames {
	if s.entries == len(h.entries) && !needsMapping(s.list) {
		return nil // no two names can map to one app
	}
	names, inUse := appNames{}, map[string]bool{}
	for _, e := range h.entries {
		if e.source == s {
			inUse[e.given.App] = true
		} else if !e.missing {
			names.add(e.given.App, published)
		}
	}
	for i := range s.list {
		m := s.list[i].at(h.place.address)
		switch name := m.App; {
		case m.Err != nil:
		case h.strictNames && !m.Keep && AppName(name) != name: // it is left out, so it keeps no app
		case inUse[name]:
			names.add(name, published)
		case AppName(name) == name:
			names.add(name, exact)
		default:
			names.add(name, mapped)
		}
	}
	return names
}

// publishedNames returns the names of the machines that are published.
func (h *host) publishedNames() appNames {
	names := appNames{}
	for _, e := range h.entries {
		if !e.missing {
			names.add(e.given.App, published)
		}
	}
	return names
}

// checkNames returns an error if a machine may not be published because of its names.
func (h *host) checkNames(m *Machine, names appNames) error {
	if h.strictNames {
		if err := checkStrictNames(m); err != nil {
			return err
		}
	}
	return names.check(m.App)
}

func needsMapping(list []Machine) bool {
	for i := range list {
		if AppName(list[i].App) != list[i].App {
			return true
		}
	}
	return false
}

func (n appNames) add(name string, right nameRight) {
	app := AppName(name)
	switch owner := n[app]; {
	case right > owner.right:
		n[app] = nameOwner{name: name, right: right}
	case right == owner.right && right != published && name != owner.name:
		owner.rival = name
		n[app] = owner
	}
}

// check returns an error if a name may not use its app.
func (n appNames) check(name string) error {
	app := AppName(name)
	other := n[app].name
	if other == name {
		other = n[app].rival
	}
	if other == "" || app == "" {
		return nil
	}
	return fmt.Errorf("the names %q and %q both map to the app name %s: rename one", name, other, app)
}
