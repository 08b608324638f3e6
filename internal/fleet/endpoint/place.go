package endpoint

// Place is where a proxy runs.
type Place struct {
	Home     string   // its region; empty for none
	Failover []string // the regions after Home, in order; nil means all
	Locality string
}
