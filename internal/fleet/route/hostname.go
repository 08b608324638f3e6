package route

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
)

// HostNamesOf returns the host names in a machine's labels, or nil if it has no label. An invalid label
// names no host.
func HostNamesOf(labels []string) *endpoint.HostNames {
	if len(labels) == 0 {
		return nil
	}
	var hosts []string
	for _, text := range labels[:min(len(labels), MaxLabels)] {
		if label, err := ParseLabel(text); err == nil {
			hosts = append(hosts, label.Host)
		}
	}
	slices.Sort(hosts)
	return &endpoint.HostNames{Own: slices.Compact(hosts)}
}
