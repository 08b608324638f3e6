package claim

import (
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

var protoStates = map[regionv1.MachineState]State{
	regionv1.MachineState_MACHINE_STATE_STARTING: Starting,
	regionv1.MachineState_MACHINE_STATE_STARTED:  Started,
	regionv1.MachineState_MACHINE_STATE_STOPPING: Stopping,
	regionv1.MachineState_MACHINE_STATE_ENDED:    Ended,
}

// StateOf returns the state of m. An unknown state becomes zero: a claim that hides nothing.
func StateOf(m *regionv1.Machine) State { return protoStates[m.GetState()] }

// RowOf returns a machine that a region has sent as a row for Across. EndReason stays zero.
func RowOf(region fleet.Region, m *regionv1.Machine) Row {
	return Row{
		Location: Location{region, fleet.Worker(m.GetWorker())},
		ID:       fleet.MachineID(m.GetId()), App: fleet.App(m.GetApp()),
		State: StateOf(m), Epoch: m.GetEpoch(), MovedTo: m.GetMovedTo(),
		Hidden: !m.GetCurrent(), Contested: m.GetContested(),
	}
}

// Mark returns m with the marks of its verdict; a copy if they differ. If the verdict hides m,
// whyHidden is added to the reasons why it gets no traffic.
func (v Verdict) Mark(m *regionv1.Machine, whyHidden string) *regionv1.Machine {
	if m.GetCurrent() == v.Current && m.GetContested() == v.Contested {
		return m
	}
	m = proto.CloneOf(m)
	m.Contested = v.Contested
	if m.Current && !v.Current {
		m.Current, m.Routable = false, false
		m.WhyNot = append(m.WhyNot, whyHidden)
	}
	return m
}

// Sleeps reports whether the daemon of m has put it to sleep. See also endpoint.IsAsleep.
func Sleeps(m *regionv1.Machine) bool {
	return m.GetState() == regionv1.MachineState_MACHINE_STATE_STOPPING && trait.Asleep(m.GetMetadata())
}

// OnlyStops reports whether the state stopping is the only reason why m gets no traffic, so that it
// may still answer. A sleeping machine does not.
func OnlyStops(m *regionv1.Machine) bool {
	return m.GetCurrent() && m.GetState() == regionv1.MachineState_MACHINE_STATE_STOPPING && !Sleeps(m) &&
		m.GetHealth() != regionv1.HealthStatus_HEALTH_STATUS_FAILING && len(m.GetAddresses()) > 0
}

// OnlyChecksFail reports whether failing health checks are the only reason why m gets no
// traffic. Proxies use such a machine as a fallback while no healthy one is known to
// answer.
func OnlyChecksFail(m *regionv1.Machine) bool {
	return m.GetCurrent() && !m.GetRoutable() && m.GetState() == regionv1.MachineState_MACHINE_STATE_STARTED &&
		m.GetHealth() == regionv1.HealthStatus_HEALTH_STATUS_FAILING && len(m.GetAddresses()) > 0
}
