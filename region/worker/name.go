package worker

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
)

// AppName returns a valid name that resembles name, or "" if that has no letter or digit. A valid name
// stays as it is. Different names may get the same result, so the daemon only suggests it.
func AppName(name string) string {
	if fleet.App(name).Check() == nil {
		return name
	}
	words := strings.FieldsFunc(strings.ToLower(name), func(r rune) bool {
		return !(r >= 'a' && r <= 'z' || r >= '0' && r <= '9' || r == '-' || r == '_')
	})
	return cut(strings.Trim(strings.Join(words, "-"), "-_"), fleet.MaxAppName)
}

// checkApp returns an error if the name of an app is invalid.
func checkApp(name string) error {
	if fleet.App(name).Check() == nil {
		return nil
	}
	return fmt.Errorf("the app name %.80q is invalid: want at most %d of the characters a-z, 0-9, - and _, "+
		"with a letter or digit at both ends: set the key app, as in firebreak.app=%s, to a name that no other app has",
		name, fleet.MaxAppName, cmp.Or(AppName(name), "NAME"))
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
