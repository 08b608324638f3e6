package endpoint

import "slices"

// HostIndex finds the machines of a host without reading those of other hosts. An app with thousands of
// previews has as many pools, so reading all machines for each would take seconds. Not safe for
// concurrent use.
type HostIndex struct {
	machines []Endpoint
	naming   map[string][]int // positions in machines, by host name or wildcard; nil until it is needed
}

// NewHostIndex returns the index of an app's candidates, or of its sleeping machines.
func NewHostIndex(machines []Endpoint) *HostIndex { return &HostIndex{machines: machines} }

// Serving returns the machines for which ServesHost is true, in their order. They must not be modified.
func (x *HostIndex) Serving(host string) []Endpoint {
	if host == "" {
		return x.machines
	}
	if x.naming == nil {
		x.build()
	}
	positions := slices.Concat(x.naming[host], x.naming[wildcardOf(host)])
	slices.Sort(positions)
	positions = slices.Compact(positions)
	if len(positions) == len(x.machines) {
		return x.machines
	}
	serving := make([]Endpoint, len(positions))
	for i, position := range positions {
		serving[i] = x.machines[position]
	}
	return serving
}

// Select is like the function Select.
func (x *HostIndex) Select(s Selector, locality string) []Target {
	return Select(x.Serving(s.Host), s, locality)
}

func (x *HostIndex) build() {
	x.naming = map[string][]int{}
	for i := range x.machines {
		if names := x.machines[i].HostNames; names != nil {
			for _, host := range names.Own {
				x.naming[host] = append(x.naming[host], i)
			}
		}
	}
}
