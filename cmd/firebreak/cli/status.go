package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	fleetcoverage "github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/release"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	"github.com/firebreak-dev/firebreak/internal/host/devfile"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	adminpb "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	globalpb "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// nodeStatus is one process in the answer of status.
type nodeStatus struct {
	Role    string   `json:"role"`
	Region  string   `json:"region"`
	Name    string   `json:"name"`
	Address string   `json:"address"`
	Answers bool     `json:"answers"`
	Error   string   `json:"error,omitempty"` // why it does not answer
	Ready   bool     `json:"ready"`           // region node: it is fit; global node: it serves
	Because string   `json:"because,omitempty"`
	Version string   `json:"version,omitempty"`
	Alarms  []string `json:"alarms"`
	kinds   []string // kind of each alarm
	state   string   // state according to the router; empty if the process was asked directly
	asked   string   // address for --node
	denied  bool     // the process runs but refuses this caller

	Protocol release.Protocol `json:"protocol,omitempty"` // the newest that it speaks

	CertificateEnds int64 `json:"certificate_ends_unix_ms,omitempty"`

	Switches *switches `json:"switches,omitempty"` // only operators and callers on the host may see them

	Boot       uint64         `json:"boot,omitempty"`
	Bits       string         `json:"bits,omitempty"` // hex
	Generation string         `json:"generation,omitempty"`
	Root       string         `json:"root,omitempty"` // region node: hash, equal on nodes with equal content
	Machines   uint64         `json:"machines"`
	Own        *uint64        `json:"own_machines,omitempty"` // machines of the node's own worker
	Rows       uint64         `json:"rows"`
	Gaps       uint64         `json:"gaps"`
	Withheld   uint64         `json:"withheld"`
	Gateway    bool           `json:"gateway,omitempty"`
	Reporter   bool           `json:"reporter,omitempty"`
	P50MS      int64          `json:"propagation_p50_ms,omitempty"` // negative if unknown
	P99MS      int64          `json:"propagation_p99_ms,omitempty"`
	Members    []memberStatus `json:"members,omitempty"`
	Draining   []string       `json:"draining,omitempty"` // workers of the region that are being drained
	Lanes      []laneStatus   `json:"lanes,omitempty"`    // global node: one per region

	Checkpoints *copies `json:"checkpoints,omitempty"` // nil if the node makes no copies

	// Routers.
	GlobalNode     string         `json:"global_node,omitempty"`
	DirectoryAgeMS int64          `json:"directory_age_ms,omitempty"` // negative if it never had a directory in this process
	FromLastGood   bool           `json:"from_last_good,omitempty"`
	Edges          uint64         `json:"edges,omitempty"`
	Watches        uint64         `json:"watches,omitempty"`
	Regions        []regionStatus `json:"regions,omitempty"` // routers and global nodes report them
	edges          []nodeStatus   // the edges that watch at this router
}

// copies describes the checkpoints of a node. Times are Unix milliseconds.
type copies struct {
	To       string `json:"to"`
	Complete int64  `json:"complete_unix_ms"` // zero before the first copy
	Restored int64  `json:"restored_unix_ms"` // when a drill last found an intact copy; zero if none did
	Survives string `json:"survives"`         // largest loss after which the copies still exist: nothing, disk or host; empty if unknown
}

func copiesOf(c *clusterpb.Checkpoints) *copies {
	if c == nil {
		return nil
	}
	return &copies{c.GetTo(), c.GetCompleteUnixMs(), c.GetRestoredUnixMs(), c.GetSurvives()}
}

// switches holds the kill switches that are in force.
type switches struct {
	FreezeEgress bool     `json:"freeze_egress"`
	DenyNode     []string `json:"deny_node"`
	Source       string   `json:"source"`
	Error        string   `json:"error,omitempty"` // why the last change of the file is not in force
}

type memberStatus struct {
	Node      string `json:"node"`
	State     string `json:"state"`
	Connected bool   `json:"connected"`
	Address   string `json:"address"`
	Behind    uint64 `json:"behind"`            // changesets that the member had and this node lacked
	Gateway   string `json:"gateway,omitempty"` // host:port of its gRPC server if it is a gateway
	StateAge  int64  `json:"state_age_ms,omitempty"`

	Version  string           `json:"version,omitempty"`
	Protocol release.Protocol `json:"protocol,omitempty"`
}

type laneStatus struct {
	Region   string `json:"region"`
	Root     string `json:"root"`
	Rows     uint64 `json:"rows"`
	Gaps     uint64 `json:"gaps"`
	Withheld uint64 `json:"withheld"`
}

type regionStatus struct {
	Region   string   `json:"region"`
	Locality string   `json:"locality"`
	Apps     uint64   `json:"apps"`
	Gateways []string `json:"gateways"`
	Coverage coverage `json:"coverage"`
}

// parallelStatus is how many processes are asked at the same time.
const parallelStatus = 64

func (e *env) statusCommand() *cobra.Command {
	return e.withTargetFlags(&cobra.Command{
		Use:   "status",
		Short: "Show what needs attention, and the state of every process",
		Long: `Show what needs attention, and the state of every process of the fleet as a router
knows it (--router, or the dev federation), or what one node knows (--node,
--socket). During an upgrade it also shows which processes run which version, and
what waits for the older ones.

Exit code 0: all processes answered and are ready, and no region or member is
missing. 4: something is missing or not ready. 5: no process answered.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			ctx, cancel := context.WithTimeout(c.Context(), e.timeout)
			defer cancel()
			if said, done := e.statusOfFleet(ctx); done {
				return said
			}
			endpoints, d, err := e.statusEndpoints()
			if err != nil {
				return err
			}
			return e.status(ctx, endpoints, d)
		},
	}, aRouter|aNode)
}

// statusEndpoints returns the processes that status asks first: those that the
// flags name, or all of the dev federation.
func (e *env) statusEndpoints() ([]endpoint, *dialer, error) {
	e.target.givenFlags = nil // status accepts several addresses
	var all []endpoint
	d := &dialer{}
	if len(e.target.routers) > 0 {
		some, dialer, err := e.target.routersToAsk()
		if err != nil {
			return nil, nil, err
		}
		all, d = some, dialer
	}
	if e.target.node != "" || e.target.socket != "" {
		some, dialer, err := e.target.nodesToAsk("", nil)
		if err != nil {
			return nil, nil, err
		}
		if dialer.identity != nil {
			d = dialer
		}
		all = append(all, some...)
	}
	if len(all) > 0 {
		return all, d, nil
	}
	for _, role := range []string{"region", "global", "router"} {
		some, dialer, err := e.target.nodesToAsk(role, func(devfile.Node) bool { return true })
		if err != nil {
			return nil, nil, err
		}
		all, d = append(all, some...), dialer
	}
	return all, d, nil
}

func (e *env) status(ctx context.Context, endpoints []endpoint, d *dialer) error {
	var out []nodeStatus
	worst := exit.Complete
	asked := map[string]bool{}
	for len(endpoints) > 0 {
		some, code := e.statusOfAll(ctx, endpoints, d)
		out, worst = append(out, some...), max(worst, code)
		for _, s := range some {
			asked[s.Address] = true
		}
		endpoints = nil
		if len(e.target.routers) > 0 {
			endpoints = gatewaysOf(some, asked)
		}
	}
	nameSilent(out)
	out = slices.DeleteFunc(slices.Clone(out), func(s nodeStatus) bool { return evicted(out, s) })
	out, hidden := withoutUnreachable(withEdges(out))
	found := append(trouble.Find(processes(out), time.Now()), hidden...)
	if err := e.printStatus(out, append(found, d.ownCertificate()...)); err != nil {
		return err
	}
	if !slices.ContainsFunc(out, func(s nodeStatus) bool { return s.Answers }) {
		return exit.With(max(worst, exit.Unanswered), errors.New("nobody answered"))
	}
	return statusError(out, found)
}

// withEdges appends the edges that the routers have named.
func withEdges(all []nodeStatus) []nodeStatus {
	for _, s := range all {
		all = append(all, s.edges...)
	}
	return all
}

// statusError returns an error that names what is missing or not ready, or nil.
func statusError(all []nodeStatus, found []trouble.Trouble) error {
	var unready, missing []string
	for _, s := range all {
		if s.state != "stopped" && s.Role != "edge" && !(s.Answers && s.Ready) {
			unready = append(unready, nodePath(s.Region, cmp.Or(s.Name, s.Address)))
		}
	}
	for _, t := range found {
		if t.Uncovered() || t.Kind == trouble.RegionRemoved {
			missing = append(missing, t.Where...)
		}
	}
	switch {
	case len(missing) > 0:
		return exit.With(exit.Partial, fmt.Errorf("not there: %s", trouble.JoinNames(missing)))
	case len(unready) > 0:
		return exit.With(exit.Partial, fmt.Errorf("not ready: %s", trouble.JoinNames(unready)))
	}
	return nil
}

// statusOfAll asks processes in parallel. It also returns the highest exit
// code.
func (e *env) statusOfAll(ctx context.Context, endpoints []endpoint, d *dialer) ([]nodeStatus, int) {
	out, codes := make([]nodeStatus, len(endpoints)), make([]int, len(endpoints))
	var g errgroup.Group
	g.SetLimit(parallelStatus)
	for i, p := range endpoints {
		g.Go(func() error {
			out[i], codes[i] = e.statusOf(ctx, p, d)
			return nil
		})
	}
	_ = g.Wait()
	return out, slices.Max(codes)
}

// gatewaysOf lists the gateways that the answers mention and that were not
// asked yet. Routers know the gateways of every region, region nodes those of
// their own.
func gatewaysOf(answers []nodeStatus, asked map[string]bool) []endpoint {
	var out []endpoint
	add := func(region, name, address string) {
		if address != "" && !asked[address] {
			asked[address] = true
			out = append(out, endpoint{role: "region", region: region, name: name, address: address})
		}
	}
	for _, s := range answers {
		for _, r := range s.Regions {
			for _, address := range r.Gateways {
				add(r.Region, "", address)
			}
		}
		for _, m := range s.Members {
			add(s.Region, m.Node, m.Gateway)
		}
	}
	return out
}

// statusOf asks one process. It also returns the exit code of its error.
func (e *env) statusOf(ctx context.Context, p endpoint, d *dialer) (nodeStatus, int) {
	s := nodeStatus{Role: p.role, Region: p.region, Name: p.name, Address: p.address, Alarms: []string{}, asked: p.flag()}
	err := e.askOne(ctx, "", p, d, handshakeTime(ctx, 1), func(ctx context.Context, conn *grpc.ClientConn, p endpoint) error {
		s.Role, s.Region, s.Name = p.role, p.region, p.name
		s.askSwitches(ctx, conn)
		return s.ask(ctx, conn)
	})
	if err != nil {
		s.Error = err.Error()
		if at, ok := errors.AsType[*endpointError](err); ok {
			s.Error = at.err.Error()
		}
	}
	s.Answers, s.denied = err == nil, exit.Code(err) == exit.Denied
	return s, exit.Code(err)
}

// askSwitches fetches the kill switches. Most callers may not see them, so
// errors are ignored.
func (s *nodeStatus) askSwitches(ctx context.Context, conn *grpc.ClientConn) {
	r, err := adminpb.NewAdminServiceClient(conn).Switches(ctx, &adminpb.SwitchesRequest{})
	if err == nil {
		s.Switches = &switches{r.GetFreezeEgress(), append([]string{}, r.GetDenyNode()...), r.GetSource(), r.GetError()}
	}
}

func (s *nodeStatus) ask(ctx context.Context, conn *grpc.ClientConn) error {
	switch s.Role {
	case "global":
		r, err := globalpb.NewDirectoryServiceClient(conn).Status(ctx, &globalpb.StatusRequest{})
		if err != nil {
			return err
		}
		s.fillGlobal(r)
		regions, err := globalpb.NewDirectoryServiceClient(conn).ListRegions(ctx, &globalpb.ListRegionsRequest{})
		if err == nil { // older nodes refuse this; their own status is complete without it
			s.fillRegions(regions.GetRegions())
		}
		return nil
	case "router":
		r, err := routerpb.NewRouterServiceClient(conn).Status(ctx, &routerpb.StatusRequest{})
		if err == nil {
			s.fillRouter(r)
		}
		return err
	}
	r, err := regionpb.NewRegionServiceClient(conn).Status(ctx, &regionpb.StatusRequest{})
	if err == nil {
		askVersionsOfMembers(ctx, conn, r)
		s.fillRegion(r)
	}
	return err
}

func (s *nodeStatus) fillRegion(r *regionpb.StatusResponse) {
	s.Region, s.Name = r.GetRegion(), r.GetNode()
	s.Ready, s.Because, s.Version = r.GetFit(), r.GetUnfitBecause(), r.GetVersion()
	s.Protocol = release.Of(r.GetProtocol())
	s.Boot, s.Bits = r.GetBoot(), fmt.Sprintf("%016x", r.GetBits())
	s.Generation = generationText(r.GetGeneration())
	s.Root, s.Machines, s.Rows, s.Gaps, s.Withheld = r.GetRoot(), r.GetMachines(), r.GetRows(), r.GetGaps(), r.GetWithheld()
	s.Own = r.OwnMachines
	s.Gateway, s.Reporter = r.GetGateway(), r.GetReporter()
	s.P50MS, s.P99MS = r.GetPropagationP50Ms(), r.GetPropagationP99Ms()
	s.Checkpoints, s.Draining = copiesOf(r.GetCheckpoints()), r.GetDraining()
	s.Alarms, s.kinds, s.CertificateEnds = append(s.Alarms, r.GetAlarms()...), r.GetAlarmKinds(), r.GetCertificateEndsUnixMs()
	for _, m := range r.GetMembers() {
		s.Members = append(s.Members, memberStatus{
			m.GetNode(), m.GetState(), m.GetConnected(), m.GetAddress(), m.GetBehind(), m.GetGateway(), m.GetStateAgeMs(),
			m.GetVersion(), release.Protocol(m.GetProtocol()),
		})
	}
}

func (s *nodeStatus) fillGlobal(r *globalpb.StatusResponse) {
	s.Name, s.Checkpoints = r.GetNode(), copiesOf(r.GetCheckpoints())
	s.Ready, s.Because, s.Version = r.GetServing(), r.GetNotServingBecause(), r.GetVersion()
	s.Protocol = release.Of(r.GetProtocol())
	s.Boot, s.Bits = r.GetBoot(), fmt.Sprintf("%016x", r.GetBits())
	s.Alarms, s.kinds, s.CertificateEnds = append(s.Alarms, r.GetAlarms()...), r.GetAlarmKinds(), r.GetCertificateEndsUnixMs()
	for _, m := range r.GetMembers() {
		s.Members = append(s.Members, memberStatus{m.GetNode(), m.GetState(), m.GetConnected(), m.GetAddress(), 0, "", 0, m.GetVersion(), release.Protocol(m.GetProtocol())})
	}
	for _, l := range r.GetLanes() {
		s.Lanes = append(s.Lanes, laneStatus{l.GetRegion(), l.GetRoot(), l.GetRows(), l.GetGaps(), l.GetWithheld()})
		s.Rows += l.GetRows()
		s.Gaps += l.GetGaps()
		s.Withheld += l.GetWithheld()
	}
}

func (s *nodeStatus) fillRouter(r *routerpb.StatusResponse) {
	s.Name, s.Ready, s.Version, s.Protocol = r.GetNode(), r.GetReady(), r.GetVersion(), release.Of(r.GetProtocol())
	s.GlobalNode, s.DirectoryAgeMS, s.FromLastGood = r.GetGlobalNode(), r.GetDirectoryAgeMs(), r.GetFromLastGood()
	s.Edges, s.Watches = r.GetEdges(), r.GetWatches()
	s.Alarms, s.kinds, s.CertificateEnds = append(s.Alarms, r.GetAlarms()...), r.GetAlarmKinds(), r.GetCertificateEndsUnixMs()
	for _, e := range r.GetEdgeReports() {
		s.edges = append(s.edges, nodeStatus{
			Role: "edge", Name: e.GetName(), Answers: true, Ready: !e.GetNotReady(), Version: e.GetVersion(),
			Alarms: append([]string{}, e.GetAlarms()...), kinds: e.GetAlarmKinds(), CertificateEnds: e.GetCertificateEndsUnixMs(),
		})
	}
	for _, i := range r.GetRegions() {
		s.Regions = append(s.Regions, regionStatus{i.GetRegion(), i.GetLocality(), i.GetApps(), i.GetGateways(), oneCoverage(i.GetCoverage())})
	}
}

// fillRegions records what a global node knows about the regions. As on routers,
// a region is stale if its gateways have not confirmed their report recently.
func (s *nodeStatus) fillRegions(regions []*globalpb.RegionInfo) {
	for _, i := range regions {
		c := coverage{State: "live", AgeMS: i.GetConfirmedAgeMs()}
		switch {
		case c.AgeMS < 0:
			c = coverage{State: "unknown", Detail: "no gateway has reported since this global node started"}
		case c.AgeMS > fleetcoverage.MaxAge.Milliseconds():
			c.State = "stale"
		}
		s.Regions = append(s.Regions, regionStatus{i.GetRegion(), i.GetRecord().GetLocality(), i.GetApps(), []string{}, c})
	}
}
