package worker

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet"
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
		switch name := s.list[i].App; {
		case s.list[i].Err != nil:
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
