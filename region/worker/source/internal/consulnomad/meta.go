package consulnomad

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/source/internal/labelparser"
)

var metaParser = labelparser.Meta("service", "protocol", "protocol.NAME")

// applyMeta applies the settings in meta and tags to m, and makes the other keys its metadata.
func applyMeta(m *worker.Machine, meta map[string]string, tags ...string) (enable bool, err error) {
	parser := metaParser.WithTags(tags)
	if parser.Disabled(meta) {
		return false, nil
	}
	m.Metadata = metadata(meta)
	settings, err := parser.Parse(meta, func(name, value string) error {
		return setService(m.Services, name, strings.TrimSpace(value))
	})
	if err != nil {
		return true, err
	}
	settings.Apply(m)
	for _, key := range []string{"firebreak.enable", "firebreak.route", "firebreak.check"} {
		if meta[key] != "" { // Nomad allows dots
			labelparser.Warn(m, fmt.Sprintf("meta %s: no such key: change it to %s", key, strings.ReplaceAll(key, ".", "-")))
		}
	}
	return true, parser.ValidateCheckedService(m)
}

// metadata returns the keys that are no settings as a JSON object, or "" if there are none.
func metadata(meta map[string]string) string {
	rest := maps.Clone(meta)
	maps.DeleteFunc(rest, func(key, _ string) bool {
		return metaParser.Owns(key) || strings.HasPrefix(key, "firebreak.check") // misspelt, but it may have a secret
	})
	return labelparser.Metadata(rest)
}

// setService applies the key "service" or "protocol" to the first service, and "protocol.NAME" to
// the one of that name.
func setService(services []worker.Service, name, value string) error {
	switch {
	case len(services) == 0:
		return errors.New("want a port in the registration, because this key needs one")
	case name == "service":
		services[0].Name = value
	case name == "protocol":
		services[0].Protocol = value
	default:
		i := slices.IndexFunc(services, func(s worker.Service) bool { return strings.EqualFold("protocol."+s.Name, name) })
		if i < 0 {
			return errors.New("the registration has no port of this name: for its first port, end the key with protocol")
		}
		services[i].Protocol = value
	}
	return nil
}
