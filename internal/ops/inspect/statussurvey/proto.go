package statussurvey

import (
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport/wire"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/poolview"
	"github.com/firebreak-dev/firebreak/internal/fleet/home"
	"github.com/firebreak-dev/firebreak/internal/fleet/release"
	globalpb "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// processesOf returns the processes in a router's answer.
func processesOf(reply *routerpb.FleetResponse) (all []Process) {
	for _, p := range reply.GetProcesses() {
		all = append(all, processOf(p))
	}
	return all
}

func processOf(from *routerpb.Process) Process {
	p := Process{Alarms: []string{}}
	switch {
	case from.GetNodeStatus() != nil:
		p.fillRegion(from.GetNodeStatus())
	case from.GetGlobalStatus() != nil:
		p.fillGlobal(from.GetGlobalStatus())
	case from.GetRouterStatus() != nil:
		p.fillRouter(from.GetRouterStatus())
	case from.GetEdgeReport() != nil:
		p.fillEdge(from.GetEdgeReport())
	}
	p.Role, p.Region, p.Name = from.GetRole(), from.GetRegion(), from.GetName()
	p.Address, p.State, p.Joined = from.GetAddress(), from.GetState(), from.GetJoined()
	p.Answers = p.State == alarm.Alive || p.State == alarm.Suspected
	if !p.Answers {
		p.Ready, p.Error = false, from.GetBecause()
	}
	return p
}

func (p *Process) fillEdge(r *routerpb.EdgeReport) {
	p.Ready, p.Version, p.MapAgeMS = !r.GetNotReady(), r.GetVersion(), r.GetMapAgeMs()
	p.Alarms, p.CertificateEnds = append(p.Alarms, r.GetAlarms()...), r.GetCertificateEndsUnixMs()
	p.ClosedPaths = poolview.ClosedPathsOf(r)
	p.orders = r.GetLaterOrders()
	p.Exposed = r.GetExposedApps()
	p.ExposedCount = int(r.GetExposedCount())
	if place := r.GetPlace(); place != nil {
		p.Home = place.GetHome()
		p.Settings = &home.Settings{Home: p.Home, Failover: endpoint.PlaceOf(place).Failover, Locality: place.GetLocality()}
	}
}

func (p *Process) fillRegion(r *regionpb.StatusResponse) {
	p.Locality = r.GetLocality()
	p.Guesses = guessesOf(r)
	p.Ready, p.Because, p.Version = r.GetFit(), r.GetUnfitBecause(), r.GetVersion()
	p.Protocol = release.Protocol(r.GetProtocol())
	p.Boot, p.Bits = r.GetBoot(), fmt.Sprintf("%016x", r.GetBits())
	p.Generation = wire.GenerationText(r.GetGeneration())
	p.Root, p.Rows, p.Gaps, p.Withheld = r.GetRoot(), r.GetRows(), r.GetGaps(), r.GetWithheld()
	p.Machines, p.Own = r.GetMachines(), r.OwnMachines
	p.Gateway, p.Reporter = r.GetGateway(), r.GetReporter()
	p.P50MS, p.P99MS = r.GetPropagationP50Ms(), r.GetPropagationP99Ms()
	p.Checkpoints, p.Draining = checkpointsOf(r.GetCheckpoints()), slices.Clone(r.GetDraining())
	p.Alarms, p.CertificateEnds = append(p.Alarms, r.GetAlarms()...), r.GetCertificateEndsUnixMs()
	for _, m := range r.GetMembers() {
		if m.GetState() == alarm.Expired {
			p.Draining = slices.DeleteFunc(p.Draining, func(name string) bool { return name == m.GetNode() })
			continue
		}
		p.Members = append(p.Members, Member{
			Node: m.GetNode(), State: m.GetState(), Connected: m.GetConnected(), Address: m.GetAddress(),
			Behind: m.GetBehind(), Gateway: m.GetGateway(), StateAge: m.GetStateAgeMs(),
			Version: m.GetVersion(), Protocol: release.Protocol(m.GetProtocol()),
		})
	}
}

func (p *Process) fillGlobal(r *globalpb.StatusResponse) {
	p.Checkpoints = checkpointsOf(r.GetCheckpoints())
	p.Ready, p.Because, p.Version = r.GetServing(), r.GetNotServingBecause(), r.GetVersion()
	p.Protocol = release.Protocol(r.GetProtocol())
	p.Boot, p.Bits = r.GetBoot(), fmt.Sprintf("%016x", r.GetBits())
	p.Alarms, p.CertificateEnds = append(p.Alarms, r.GetAlarms()...), r.GetCertificateEndsUnixMs()
	for _, m := range r.GetMembers() {
		p.Members = append(p.Members, Member{
			Node: m.GetNode(), State: m.GetState(), Connected: m.GetConnected(), Address: m.GetAddress(),
			Version: m.GetVersion(), Protocol: release.Protocol(m.GetProtocol()),
		})
	}
	for _, l := range r.GetLanes() {
		p.Shards = append(p.Shards, Shard{l.GetRegion(), l.GetRoot(), l.GetRows(), l.GetGaps(), l.GetWithheld()})
		p.Rows += l.GetRows()
		p.Gaps += l.GetGaps()
		p.Withheld += l.GetWithheld()
	}
}

func (p *Process) fillRouter(r *routerpb.StatusResponse) {
	p.Ready, p.Version, p.Protocol = r.GetReady(), r.GetVersion(), release.Protocol(r.GetProtocol())
	p.GlobalNode, p.DirectoryAgeMS, p.FromLastGood = r.GetGlobalNode(), r.GetDirectoryAgeMs(), r.GetFromLastGood()
	p.Edges, p.Watches = r.GetEdges(), r.GetWatches()
	p.orders = r.GetRegions()
	p.Alarms, p.CertificateEnds = append(p.Alarms, r.GetAlarms()...), r.GetCertificateEndsUnixMs()
	for _, i := range r.GetRegions() {
		p.Regions = append(p.Regions, Region{
			i.GetRegion(), i.GetLocality(), i.GetApps(), i.GetGateways(), coverage.EntryOf(i.GetCoverage()),
		})
	}
}

// fillRegions records what a global node knows about the regions. As on routers,
// a region is stale if its gateways have not confirmed their report recently.
func (p *Process) fillRegions(regions []*globalpb.RegionInfo) {
	for _, i := range regions {
		c := coverage.Entry{State: "live", AgeMS: i.GetConfirmedAgeMs()}
		switch {
		case c.AgeMS < 0:
			c = coverage.Entry{State: "unknown", Detail: "no gateway has reported since this global node started"}
		case c.AgeMS > coverage.MaxAge.Milliseconds():
			c.State = "stale"
		}
		p.Regions = append(p.Regions, Region{i.GetRegion(), i.GetRecord().GetLocality(), i.GetApps(), []string{}, c})
	}
}
