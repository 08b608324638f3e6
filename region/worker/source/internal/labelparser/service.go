package labelparser

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/region/worker"
)

// serviceName matches the names that an SRV record can have.
var serviceName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,60}[a-z0-9])?$`)

// ValidateServiceName returns an error unless name may be the NAME in "port.NAME".
func ValidateServiceName(name string) error {
	if !serviceName.MatchString(name) {
		return errors.New(`want lower-case letters, digits and "-" in the name of the service`)
	}
	return nil
}

// ValidateCheckedService returns an error if m has a check, but not the TCP port that it asks.
func (p Parser) ValidateCheckedService(m *worker.Machine) error {
	if m.Check.Kind == "" {
		return nil
	}
	var names []string
	for _, s := range m.Services {
		if !strings.EqualFold(s.Protocol, "udp") {
			names = append(names, s.Name)
		}
	}
	switch {
	case names == nil:
		return errors.New(p.syntax.noPort)
	case m.Check.Service != "" && !slices.Contains(names, m.Check.Service):
		return fmt.Errorf(p.syntax.noService, m.Check.Service, strings.Join(names, ", "))
	}
	return nil
}
