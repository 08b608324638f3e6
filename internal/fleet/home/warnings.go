package home

import (
	"fmt"
	"maps"
	"slices"
)

// Settings are the settings of one proxy.
type Settings struct {
	Home     string
	Failover []string // nil means all regions
	Locality string
}

// Warnings says what the settings risk, and the remedy. localities has each region of the fleet with
// its locality. If it is empty, the regions are unknown, and no name is checked. No text names the
// proxy, so a caller can group proxies by text.
func (s Settings) Warnings(localities map[string]string) (out []string) {
	lacks := func(region string) bool {
		_, found := localities[region]
		return !found && len(localities) > 0
	}
	if s.Home == "" {
		out = append(out, "no home is set, so a bad deploy in any region can fail requests at the proxy. "+Remedy)
	} else if lacks(s.Home) {
		out = append(out, fmt.Sprintf("the home %s is not a region of the fleet, so all traffic goes to other regions. "+
			"Let a host join that region, or correct the key 'home', join with a token for the new home, and restart the edge", s.Home))
	}
	for _, region := range s.Failover {
		if lacks(region) {
			out = append(out, fmt.Sprintf("the failover region %s is not a region of the fleet, so it cannot take over. "+
				"Correct the key 'failover', and restart the edge", region))
		}
	}
	if s.Locality != "" && len(localities) > 0 && !slices.Contains(slices.Collect(maps.Values(localities)), s.Locality) {
		out = append(out, fmt.Sprintf("no region has the locality %s, so it makes the proxy prefer none. "+
			"Remove the key 'locality': the key 'home' names an edge's own region", s.Locality))
	}
	return out
}
