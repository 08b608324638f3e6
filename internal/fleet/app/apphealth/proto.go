package apphealth

import regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"

// Proto returns the count as the APIs send it.
func (c Count) Proto() *regionv1.MachineCount {
	return &regionv1.MachineCount{
		Healthy: c.Healthy, Failing: c.Failing, HostDown: c.HostDown, Starting: c.Starting, OutOfService: c.OutOfService, Asleep: c.Asleep,
	}
}

// FromProto is the reverse of Count.Proto. It limits each number, so that no sum over the regions
// of a fleet overflows.
func FromProto(p *regionv1.MachineCount) Count {
	const most = 1_000_000
	return Count{
		Healthy: min(p.GetHealthy(), most), Failing: min(p.GetFailing(), most), HostDown: min(p.GetHostDown(), most),
		Starting: min(p.GetStarting(), most), OutOfService: min(p.GetOutOfService(), most),
		Asleep: min(p.GetAsleep(), p.GetOutOfService(), most),
	}
}
