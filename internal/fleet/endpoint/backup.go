package endpoint

// levels is above every result of level.
const levels = 1 << 17

// BackupOrder returns zero for a target that takes traffic, and else a number that is ordered as its Rank is.
// best is the first target of its pool. Unlike a Rank, the number stays when other backups come and go.
func BackupOrder(t, best Target) uint32 {
	switch {
	case t.Rank == best.Rank:
		return 0
	case t.Distance == noHome:
		return uint32(t.Rank)
	}
	return uint32(t.role)*levels + uint32(level(t.Endpoint))
}

// WakeOrder returns how late a proxy in locality should try to wake a sleeping machine. The nearest come
// first, and those whose worker may not answer last.
func WakeOrder(e *Endpoint, locality string) uint32 {
	order := uint32(orderOf(locality != "" && e.Locality != locality))
	if e.Distance != noHome {
		order = uint32(e.Distance - atHome)
	}
	if e.Suspect || silentAbroad(e) {
		order += levels
	}
	return order
}
