package router

// SilentGateways returns the gRPC addresses of the gateways of all regions whose reports are missing.
func (r *Router) SilentGateways() (addresses []string) {
	d := r.directory
	for _, name := range d.Names() {
		if st, ok := d.AppStatus(name, ""); !ok || st.Part.State.Covered() {
			continue
		}
		reported, _ := d.Record(name)
		for _, g := range r.regions.Allowed(reported).Gateways {
			addresses = append(addresses, g.Address)
		}
	}
	return addresses
}
