package machineadmin

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routecheck"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
)

// WhyWeightless is the reason why a machine of weight 0 gets no traffic.
const WhyWeightless = "its weight is 0"

// Weightless reports whether the machine has weight 0.
func (m Machine) Weightless() bool { return m.Weight != nil && *m.Weight == 0 }

// metadataWithTraits returns the metadata with the machine's traits. If it has those
// already, its text stays the same, so that publishing a printed list changes nothing.
func (m Machine) metadataWithTraits() (string, error) {
	before, err := trait.Parse(string(m.Metadata))
	if err != nil {
		return "", err
	}
	t := before
	if t.Source == "" && t.Boot == "" { // else it is a daemon's machine, as 'machine list' prints it
		t.Fixed = true
	}
	t.Weight = cmp.Or(m.Weight, t.Weight)
	if len(m.Tags) > 0 || m.Tags != nil && len(t.Tags) > 0 {
		t.Tags = m.Tags
	}
	if t.Routes, err = m.checkedRoutes(t.Routes); err != nil {
		return "", err
	}
	if m.HomeOnly != nil {
		t.HomeOnly = *m.HomeOnly
	}
	if m.LastResort != nil && *m.LastResort != t.IsLastResort() {
		t.LastResort = m.LastResort
	}
	if reflect.DeepEqual(t, before) {
		return string(m.Metadata), nil
	}
	return trait.Set(string(m.Metadata), t)
}

// checkedRoutes returns the machine's routes, which replace those in its metadata. One bad route is an error.
func (m Machine) checkedRoutes(inMetadata []string) ([]string, error) {
	given := m.Routes
	if given == nil {
		given = inMetadata
	}
	var services []endpoint.Service
	for _, s := range m.Services {
		services = append(services, endpoint.Service{Name: s.Name, Protocol: s.Protocol, Port: s.Port})
	}
	labels, errs := routecheck.Labels(given, services)
	if len(errs) > 0 {
		return nil, errs[0]
	}
	if routes := routecheck.Texts(labels); !slices.Equal(routes, inMetadata) {
		return routes, nil
	}
	return inMetadata, nil
}
