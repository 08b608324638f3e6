package endpoint

import "math"

// MaxSpills is how many apps with traffic abroad a proxy names in its report.
const MaxSpills = 100

// MaxSpillRegions is how many regions a proxy names as the destinations of one spill.
const MaxSpillRegions = 4

// Abroad returns the percentage of the traffic that leaves the proxy's home. The
// machines must come from Offered.
func Abroad(offered []Endpoint) int {
	var all, abroad int
	for i := range offered {
		if e := &offered[i]; !e.Backup {
			all += Weight(e)
			if e.Distance > atHome {
				abroad += Weight(e)
			}
		}
	}
	if abroad == 0 {
		return 0
	}
	return max(1, int(math.Round(100*float64(abroad)/float64(all))))
}

// Destinations divides a spill of so many percent among the regions that get it. It returns nil if they
// are more than MaxSpillRegions. The machines must come from Offered.
func Destinations(offered []Endpoint, percent int) map[string]int {
	shares := map[string]int{}
	abroad := 0
	for i := range offered {
		if e := &offered[i]; !e.Backup && e.Distance > atHome {
			shares[e.Region] += Weight(e)
			abroad += Weight(e)
		}
	}
	if abroad == 0 || len(shares) > MaxSpillRegions {
		return nil
	}
	for region, weight := range shares { // in any order
		shares[region] = max(1, int(math.Round(float64(percent)*float64(weight)/float64(abroad))))
	}
	return shares
}
