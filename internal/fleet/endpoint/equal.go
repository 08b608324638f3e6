package endpoint

import "slices"

// Equal reports whether two lists have the same machines, with equal fields. It is called for each change of an
// app, and reflect.DeepEqual would take far longer.
func Equal(a, b []Endpoint) bool {
	if len(a) != len(b) {
		return false
	}
	for i := range a {
		if !sameIdentity(&a[i], &b[i]) || !sameState(&a[i], &b[i]) {
			return false
		}
	}
	return true
}

func sameIdentity(a, b *Endpoint) bool {
	return a.Machine == b.Machine && a.Worker == b.Worker && a.Region == b.Region && a.App == b.App && a.Locality == b.Locality &&
		slices.Equal(a.Addresses, b.Addresses) && slices.Equal(a.Services, b.Services) && slices.Equal(a.Tags, b.Tags) &&
		a.Metadata == b.Metadata && a.Release == b.Release && sameHostNames(a.HostNames, b.HostNames)
}

func sameHostNames(a, b *HostNames) bool {
	return a == b || a != nil && b != nil && slices.Equal(a.Own, b.Own)
}

func sameState(a, b *Endpoint) bool {
	return a.Weight == b.Weight && a.MaxShare == b.MaxShare && a.Distance == b.Distance && a.Backup == b.Backup &&
		a.Warning == b.Warning && a.Suspect == b.Suspect && a.Contested == b.Contested && a.Moving == b.Moving &&
		a.Failing == b.Failing && a.Silent == b.Silent && a.Restarting == b.Restarting && a.Terminating == b.Terminating &&
		a.Expired == b.Expired && a.Unreachable == b.Unreachable && a.Gone == b.Gone && a.PortsAnswer == b.PortsAnswer
}
