package judge

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// The headers in which a machine identifies itself.
const (
	AppHeader     = "Firebreak-App"
	MachineHeader = "Firebreak-Machine" // region/worker/id
)

// Machine is the identity of a test machine. The zero value means that no machine answered.
type Machine struct {
	App    fleet.App
	Region fleet.Region
	Worker fleet.Worker
	ID     fleet.MachineID
}

// String returns region/worker/id.
func (m Machine) String() string { return fmt.Sprintf("%s/%s/%s", m.Region, m.Worker, m.ID) }

// Identify adds the machine's identity to the headers of its answer.
func (m Machine) Identify(answer http.Header) {
	answer.Set(AppHeader, string(m.App))
	answer.Set(MachineHeader, m.String())
}

// MachineOf returns the machine that the headers of an answer name.
func MachineOf(answer http.Header) Machine {
	return ParseMachine(answer.Get(AppHeader), answer.Get(MachineHeader))
}

// ParseMachine parses the values of AppHeader and MachineHeader.
func ParseMachine(app, machine string) Machine {
	region, rest, _ := strings.Cut(machine, "/")
	worker, id, _ := strings.Cut(rest, "/")
	return Machine{fleet.App(app), fleet.Region(region), fleet.Worker(worker), fleet.MachineID(id)}
}
