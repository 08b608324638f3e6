package machine

import (
	"fmt"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/table"
)

// Facts has what is known about a machine besides the rows with its id.
type Facts struct {
	Health      table.HealthRow // zero if there is no row
	Draining    bool
	Node        evidence.Node
	Unconfirmed bool
	DisplacedBy fleet.MachineID // has its address and port now; empty if none does
	CopyOf      fleet.MachineID // the row is a replica's copy of this machine; else empty
}

// WhyDrained is the reason why a drained machine is not routable.
const WhyDrained = "it is drained"

// IsDrained returns that trait of metadata. It is cheap if the trait is absent.
func IsDrained(metadata string) bool {
	return strings.Contains(metadata, `"drained"`) && trait.Of(metadata).Drained
}

// ToProto returns a machine as readers see it.
func ToProto(m table.Machine, v claim.Verdict, f Facts) *regionv1.Machine {
	return ReuseProto(nil, m, v, f)
}

// ReuseProto is ToProto, but overwrites out and its services unless it is nil.
func ReuseProto(out *regionv1.Machine, m table.Machine, v claim.Verdict, f Facts) *regionv1.Machine {
	why := claim.UnroutableReasons(v, claim.Endpoint{Health: f.Health.Status, Addresses: m.Addresses})
	if m.State != claim.Ended && IsDrained(m.Metadata) {
		why = append([]string{WhyDrained}, why...)
	}
	if f.Node == evidence.NodeRevoked && m.State != claim.Ended {
		f.DisplacedBy = m.ID // readers drop a displaced machine at once, and until its worker confirms it
		why = append([]string{evidence.WhyRevoked}, why...)
	} else if f.DisplacedBy != "" {
		why = append([]string{fmt.Sprintf("it is displaced: nothing confirms that it runs, and machine %s has its address and port now", f.DisplacedBy)}, why...)
	}
	if f.CopyOf != "" {
		why = []string{fmt.Sprintf("it is one replica's copy of machine %s", f.CopyOf)}
		v.Current = false
	}
	node := evidence.Judge(evidence.Evidence{Node: f.Node})
	if out == nil {
		out = &regionv1.Machine{}
	}
	spare := out.GetServices()
	// Reasons and healths have the same numbers in package claim and in the API.
	*out = regionv1.Machine{
		Worker: string(m.Worker), Id: string(m.ID), App: string(m.App),
		State: stateProto(m.State), Why: regionv1.EndWhy(m.Why),
		Addresses: m.Addresses, Image: m.Image, Resources: m.Resources, Metadata: m.Metadata,
		Epoch: m.Epoch, MovedTo: m.MovedTo,
		Health: regionv1.HealthStatus(f.Health.Status), HealthSinceUnixMs: f.Health.Since,
		Current: v.Current && f.DisplacedBy == "", DisplacedBy: string(f.DisplacedBy), Routable: len(why) == 0, WhyNot: why,
		Suspect: (node.Verdict() != evidence.Serves || f.Draining) && m.State != claim.Ended, Draining: f.Draining, Contested: v.Contested,
		Unconfirmed: f.Unconfirmed || m.State != claim.Ended && (trait.IsUnconfirmed(m.Metadata) || trait.IsRestored(m.Metadata)),
	}
	out.Restarting = out.Suspect && node.Verdict() == evidence.Reserve && !f.Draining
	out.Unwritable = out.Suspect && f.Node == evidence.NodeUnwritable
	out.Expired = out.Suspect && node.Verdict() == evidence.LastResort
	for i, s := range m.Services {
		if i == len(spare) {
			spare = append(spare, &regionv1.Service{})
		}
		*spare[i] = regionv1.Service{Name: s.Name, Port: s.Port, Protocol: s.Protocol}
	}
	out.Services = spare[:len(m.Services)]
	return out
}

func stateProto(s claim.State) regionv1.MachineState {
	switch s {
	case claim.Starting:
		return regionv1.MachineState_MACHINE_STATE_STARTING
	case claim.Started:
		return regionv1.MachineState_MACHINE_STATE_STARTED
	case claim.Stopping:
		return regionv1.MachineState_MACHINE_STATE_STOPPING
	case claim.Ended:
		return regionv1.MachineState_MACHINE_STATE_ENDED
	}
	return regionv1.MachineState_MACHINE_STATE_UNSPECIFIED
}

func checkHealthStatus(h regionv1.HealthStatus) (claim.Health, error) {
	if h < 0 || h > regionv1.HealthStatus_HEALTH_STATUS_FAILING {
		return 0, fmt.Errorf("health %v is unknown: want passing, warning or failing", h)
	}
	return claim.Health(h), nil
}

// CheckHealth validates one entry of a health report.
func CheckHealth(p *regionv1.Health) (table.HealthRow, error) {
	h := table.HealthRow{ID: fleet.MachineID(p.GetId())}
	if err := h.ID.Check(); err != nil {
		return h, err
	}
	var err error
	if h.Status, err = checkHealthStatus(p.GetStatus()); err != nil {
		return h, fmt.Errorf("machine %q: %w", h.ID, err)
	}
	return h, nil
}

// CheckWhy validates the reason of a withdrawal. The default is withdrawn.
func CheckWhy(w regionv1.EndWhy) (claim.EndReason, error) {
	switch w {
	case regionv1.EndWhy_END_WHY_UNSPECIFIED, regionv1.EndWhy_END_WHY_WITHDRAWN:
		return claim.Withdrawn, nil
	case regionv1.EndWhy_END_WHY_DESTROYED:
		return claim.Destroyed, nil
	case regionv1.EndWhy_END_WHY_FAILED:
		return claim.Failed, nil
	}
	return 0, fmt.Errorf("%v is not a valid reason for a withdrawal (field 'why'): want withdrawn, destroyed or failed", w)
}
