package consulnomad

import (
	"strings"

	"github.com/firebreak-dev/firebreak/region/worker"
)

// Preview returns what the settings in meta and tags make of a machine with one unnamed port, and
// whether they let it be published. Invalid settings do not.
func Preview(meta map[string]string, tags []string) (_ worker.Machine, published bool) {
	m := worker.Machine{Services: []worker.Service{{}}}
	enable, err := applyMeta(&m, meta, tags...)
	return m, enable && err == nil
}

// IsSetting reports whether a key of metadata is meant for Firebreak.
func IsSetting(key string) bool { return metaParser.Owns(key) }

// IsDefaultPort reports whether a port with this name gets the requests that name no port.
func IsDefaultPort(name string) bool { return strings.EqualFold(name, DefaultPort) }
