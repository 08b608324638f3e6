package core

// The functions of this file compare two versions of one machine. A version is the data of a claim, and
// an empty one means that the machine is gone.

// serves reports whether a version takes traffic, so that it can replace another machine.
func serves(version string) bool {
	if version == "" {
		return false
	}
	flags, _ := claim{data: version}.machine()
	return flags&flagRoutable != 0 && flags&flagSuspect == 0
}

// withdraws reports whether a change only takes traffic away, so that a proxy has nothing new to load.
func withdraws(before, after string) bool {
	if before == "" || after == "" {
		return after == ""
	}
	was, is := claim{data: before}, claim{data: after}
	labels := is.labels()
	noNewSocket := sameSockets(before, after) || is.isAsleep() && addsNoSocket(was, is)
	return !serves(after) && noNewSocket && (labels == "" || labels == was.labels())
}

// addsNoSocket reports whether a machine has kept or dropped its addresses, and likewise its services.
func addsNoSocket(was, is claim) bool {
	const none = "\x00" // an empty list
	hadAddresses, hadServices := was.sockets()
	addresses, services := is.sockets()
	return (addresses == none || addresses == hadAddresses) && (services == none || services == hadServices)
}

// sameSockets reports whether two versions that exist have the same addresses and services.
func sameSockets(a, b string) bool {
	addressesA, servicesA := claim{data: a}.sockets()
	addressesB, servicesB := claim{data: b}.sockets()
	return addressesA == addressesB && servicesA == servicesB
}

// sockets returns the encoded addresses and services of a claim.
func (c claim) sockets() (addresses, services fields) {
	flags, f := c.machine()
	addresses = f
	f.skipStrings()
	addresses = addresses[:len(addresses)-len(f)]
	if flags&flagMetadata != 0 {
		f.string()
	}
	return addresses, f
}

// labels returns the encoded labels of a claim's routes; empty if it has none.
func (c claim) labels() fields {
	labels, _, _ := c.withoutMove().cut(flagRoutes)
	return labels
}

// contested returns the data of a claim, with the mark contested.
func (c claim) contested() string {
	last := c.lastRecord()
	data := []byte(c.data)
	data[len(data)-len(last.data)+len(last.key())] |= flagContested // it is in the first byte of the flags
	return string(data)
}
