package docker

import (
	"cmp"
	"errors"
	"strings"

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
	l = labels{ports: map[string]port{}, protocols: map[string]string{}}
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
	default:
		l.protocols[cmp.Or(rest, "http")] = strings.ToLower(strings.TrimSpace(value))
		return nil
	}
}

func (l *labels) setPort(service, value string) error {
	if err := labelparser.ValidateServiceName(service); err != nil {
		return err
	}
	p, ok := parsePort(strings.TrimSpace(value))
	_, twice := l.ports[service]
	switch {
	case !ok:
		return errors.New("want one port inside the container, such as 8080 or 53/udp")
	case twice:
		return errors.New("the label firebreak.port names the same service: remove one of the two labels")
	}
	l.ports[service] = p
	return nil
}
