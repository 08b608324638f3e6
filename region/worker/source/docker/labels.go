package docker

import (
	"cmp"
	"encoding/json"
	"errors"
	"regexp"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/region/worker/source/internal/labelparser"
)

const prefix = "firebreak."

// parser knows the keys of every source, and those that only containers have.
var parser = labelparser.Labels("port", "port.NAME", "protocol", "protocol.NAME", "meta.KEY", "projects")

// labels is what the labels of a container say.
type labels struct {
	settings  labelparser.Settings
	ports     map[string]port   // by the name of the service
	protocols map[string]string // by the name of the service
	meta      map[string]string
}

// labelled reports whether any label is meant for Firebreak.
func labelled(all map[string]string) bool {
	for key := range all {
		if parser.Owns(key) {
			return true
		}
	}
	return false
}

func parseLabels(all map[string]string) (l labels, err error) {
	l = labels{ports: map[string]port{}, protocols: map[string]string{}, meta: map[string]string{}}
	l.settings, err = parser.Parse(all, l.set)
	return l, err
}

// set applies one of the labels that only containers have.
func (l *labels) set(name, value string) error {
	switch group, rest, _ := strings.Cut(name, "."); {
	case name == "port":
		return l.setPort("http", value)
	case name == "projects": // see composeMember
		return nil
	case group == "port":
		return l.setPort(rest, value)
	case group == "protocol":
		l.protocols[cmp.Or(rest, "http")] = strings.ToLower(strings.TrimSpace(value))
		return nil
	case rest == trait.Key:
		return errors.New("this metadata key is reserved for Firebreak: choose another")
	default:
		l.meta[rest] = value
		return nil
	}
}

// serviceName matches the names that an SRV record can have.
var serviceName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,60}[a-z0-9])?$`)

func (l *labels) setPort(service, value string) error {
	p, ok := parsePort(strings.TrimSpace(value))
	_, twice := l.ports[service]
	switch {
	case !serviceName.MatchString(service):
		return errors.New(`want lower-case letters, digits and "-" in the name of the service`)
	case !ok:
		return errors.New("want one port inside the container, such as 8080 or 53/udp")
	case twice:
		return errors.New("the label firebreak.port names the same service: remove one of the two labels")
	}
	l.ports[service] = p
	return nil
}

func (l *labels) metadata() string {
	if len(l.meta) == 0 {
		return ""
	}
	text, _ := json.Marshal(l.meta) // cannot fail for strings
	return string(text)
}
