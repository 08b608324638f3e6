// Package endpoint decides which machines of an app get traffic, and in which order. The
// catalog, its Transport, the gRPC resolver, templates, DNS, xDS, /api/v1/where and explain
// all call it, so they agree.
//
//  1. The candidates are the current machines that have started, and have an address and a
//     weight above 0, and those that terminate: see Of.
//  2. The proxy's place decides which of them it may use, and their order: see Place and Place.Admit.
//  3. For a service or a tag, only the candidates that have it count. For a route, only those that name
//     its host do: see ServesHost.
//  4. An address, port and protocol belong to the first of these machines that has them.
//  5. The home and then each further region takes min(1, 2 × healthy ÷ started) of the traffic that
//     is left: see divide. Some other machines are backups: see role. A healthy home has no
//     foreign backup, so no row of another region changes its pool.
//  6. The machines of one rank share the traffic by their loads: see Shuffle and Scale. A load follows the
//     machine's weight, up to its trait share: see limitRegion.
//
// Select applies steps 3 to 5 for one service, and Offered for a client that chooses the
// service itself. Choose applies all steps to a list of machines. All functions are pure. A
// region is not trusted to send valid addresses and ports: Select leaves out invalid ones.
//
// For a proxy without a home, all regions are one, and step 5 is healthRank.
//
// # Details
//
// Step 4 also holds across regions. A machine without ports loses its address only to a
// machine of another region.
//
// Machines whose checks fail get traffic only while no machine is sure to answer. A machine is
// sure to answer if it is healthy, and its region answers. A machine that terminates counts as
// failing, but comes before those whose checks fail, and causes no spill. A machine of an expired
// host counts as failing too, comes after them, and causes no spill. A machine that refuses to be a last
// resort is no candidate in any of these cases. Last come those whose hosts do not answer probes:
// see Demote.
//
// A machine that is Gone counts as started, but is in no pool, and takes no address.
//
// No weight or share moves a machine to another rank. A machine of weight 0 is not a candidate, so it
// is not sure to answer, and takes no address from another machine. Interfaces limit weights,
// and Scale shrinks a rank to fit: templates get at most 256, and SRV records the weight times
// 256, at most 65535, because HAProxy divides it by 256. A gRPC client of xDS gets a locality
// for each region and weight, because its round robin ignores the weights of endpoints.
//
// With a tag, steps 4 to 6 apply among the machines with that tag alone: if all of them fail
// their checks, they still get the tag's traffic. A release without weights and tags passes
// both on, but its edges and catalogs ignore them, including weight 0.
//
// A request that names no service means http, with these exceptions:
//
//   - The resolver and xDS for a gRPC client use each machine's service grpc, else http.
//   - The catalog's Lookup, and /api/v1/where without a home, return every machine that gets traffic
//     for some service.
//   - A and AAAA records have all machines if none has the service http: see AppendHosts.
//   - explain shows all machines if none has a port.
//
// The packages below it:
//
//	order     keeps the later of two orders about a region, such as a drain and its end
//	poolview  explains a pool to operators
//	poolwire  converts pools to their protobuf form
package endpoint

import (
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Endpoint is one machine that can take traffic. Its slices are shared and must not be
// modified. Package catalog exports this type, so it has no methods.
type Endpoint struct {
	Region, Worker, Machine, App string
	Locality                     string
	Addresses                    []string // IP addresses; other machines may have them too, with other ports
	Services                     []Service
	Warning                      bool   // its health checks give a warning, or its source has not confirmed it for a minute
	Suspect                      bool   // its node is dead or restarting, or its worker or region is being drained; listed after the others
	Contested                    bool   // another worker claims this machine too
	Moving                       bool   // it is being handed over, so it may run in two places
	Failing                      bool   // its health checks fail; listed last, and only while no healthy endpoint is sure to answer
	Silent                       bool   // its region does not answer, so it is not sure to answer
	Weight                       uint16 // its share of its rank's load; zero counts as 1 (weight 0 is idle)
	Metadata                     string // a JSON object or empty; always empty unless the catalog keeps metadata
	Tags                         []string
	Restarting                   bool   // it is Suspect only because its node is in an orderly restart, or cannot write
	Backup                       bool   // with a home: use it only if the endpoints before it do not answer
	Distance                     uint16 // 1 in the proxy's home, and more in each further region; 0 without a home
	Terminating                  bool   // it is Failing only because it got its stop signal; its checks still pass
	Expired                      bool   // it is Failing because its short-lived host has expired
	Unreachable                  bool   // it is Failing because nobody confirms it, and its host does not answer the proxy's probes
	Gone                         bool   // it gets no traffic, after a probe or as an unready pod; it is listed only so that its region spills
	PortsAnswer                  bool   // it is Silent, but the proxy's probes find open ports in its foreign region, so that can have a share
	// MaxShare is the percentage of its region's traffic that it gets at most, or zero. In View.Endpoints, Weight follows it.
	MaxShare float32
	// Release names the version that it runs: its trait release, or else its image. It is printable, and may be empty.
	Release string
	// HostNames is nil if it has no label of a route, or if the catalog keeps no routes.
	HostNames *HostNames
}

// Of returns a machine as an endpoint, and whether it is a candidate. The caller sets
// Region, Locality and Silent. A pod that is no longer ready is no candidate, but it is Gone: a
// caller that makes a pool adds it to the candidates.
func Of(m *regionv1.Machine) (_ Endpoint, candidate bool) {
	d := Decode(m, new(trait.ForProxy(m.GetMetadata())))
	for _, s := range m.GetServices() {
		d.Services = append(d.Services, Service{Name: s.GetName(), Protocol: s.GetProtocol(), Port: s.GetPort()})
	}
	return d.Endpoint, d.Candidate
}

// Decoded is all that a proxy reads from a machine's row, apart from its services.
type Decoded struct {
	Endpoint
	Traits    *trait.Traits
	Candidate bool // see Of
	Asleep    bool // see IsAsleep
	Kept      bool // its row is from a checkpoint, so a catalog that has the machine keeps its own version
}

// Decode takes a machine and the result of trait.ForProxy for it. It allocates only for an unusual release.
func Decode(m *regionv1.Machine, traits *trait.Traits) Decoded {
	weight := traits.EffectiveWeight()
	terminating := traits.Terminating && claim.OnlyStops(m)
	verdict := evidence.Judge(evidence.OfTraits(m, traits)).Verdict()
	lastResort := terminating || claim.OnlyChecksFail(m) || verdict == evidence.LastResort && m.GetRoutable()
	e := Endpoint{
		Worker: m.GetWorker(), Machine: m.GetId(), App: m.GetApp(), Addresses: m.GetAddresses(), Metadata: m.GetMetadata(),
		Warning: m.GetHealth() == regionv1.HealthStatus_HEALTH_STATUS_WARNING || traits.Unconfirmed,
		Failing: lastResort, Terminating: terminating && !m.GetExpired(), Expired: m.GetExpired(),
		Suspect: m.GetSuspect(), Restarting: m.GetRestarting(), Contested: m.GetContested(), Weight: uint16(weight), Tags: traits.Tags,
		Moving: m.GetMovedTo() != "", MaxShare: float32(traits.MaxShare()), Release: trait.ReleaseOf(traits.Release, m.GetImage()),
	}
	sleeps := traits.Asleep && m.GetCurrent() && claim.Sleeps(m)
	d := Decoded{Endpoint: e, Traits: traits, Kept: verdict == evidence.Kept, Asleep: sleeps && weight > 0 && verdict < evidence.LastResort}
	switch {
	case d.Kept:
	case lastResort:
		d.Gone = traits.Unready && !traits.IsLastResort() && weight > 0 && claim.OnlyChecksFail(m) && !e.Expired
		d.Candidate = weight > 0 && traits.IsLastResort()
	default:
		d.Candidate = weight > 0 && m.GetRoutable()
	}
	return d
}

// Demote applies what the probes of the proxy's host have found. mayBeLastResort is that trait of the machine.
func Demote(e *Endpoint, found evidence.Finding, mayBeLastResort bool) {
	if verdict := found.Verdict(); verdict >= evidence.LastResort {
		e.Failing = true
		e.Unreachable = found != evidence.Refused // such a port may be open again
		e.Gone = e.Gone || verdict == evidence.Gone || !mayBeLastResort
	}
}

// Rank returns how early a proxy in locality tries an endpoint of Offered: from 0, the best, to 15.
// Endpoints of one rank share the load by their weights.
func Rank(e *Endpoint, locality string) int {
	switch {
	case e.Distance == noHome:
		return healthRank(e, locality)
	case e.Backup:
		return max(1, healthRank(e, ""))
	}
	return 0
}

// healthRank is the rank of a machine for a proxy without a home. Healthy checks count most, then a
// living node, then checks without a warning, then the same locality.
func healthRank(e *Endpoint, locality string) (rank int) {
	for _, worse := range [...]bool{e.Failing, e.Suspect, e.Warning, locality != "" && e.Locality != locality} {
		if rank *= 2; worse {
			rank++
		}
	}
	return rank
}

// sure reports whether e is sure to answer: it is healthy, its node is alive, and its region
// answers.
func sure(e *Endpoint) bool { return !e.Failing && !e.Suspect && !e.Silent }
