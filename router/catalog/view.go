package catalog

import (
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

// Endpoint is one machine that can take traffic. Its slices are shared and must not be
// modified.
//
//	type Endpoint struct {
//		Region, Worker, Machine, App string
//		Locality                     string
//		Addresses                    []string // IP addresses; other machines may have them too, with other ports
//		Services                     []Service
//		Warning                      bool   // its health checks give a warning, or its source has not confirmed it for a minute
//		Suspect                      bool   // its node is dead or restarting, or its worker or region is being drained; listed after the others
//		Contested                    bool   // another worker claims this machine too
//		Moving                       bool   // it is being handed over, so it may run in two places
//		Failing                      bool   // its health checks fail; listed last, and only while no healthy endpoint is sure to answer
//		Silent                       bool   // its region does not answer, so it is not sure to answer
//		Weight                       uint16 // its share of its rank's load; zero counts as 1 (weight 0 is idle)
//		Metadata                     string // a JSON object or empty; always empty unless the catalog keeps metadata
//		Tags                         []string
//		Restarting                   bool   // it is Suspect only because its node is in an orderly restart, or cannot write
//		Backup                       bool   // with a home: use it only if the endpoints before it do not answer
//		Distance                     uint16 // 1 in the proxy's home, and more in each further region; 0 without a home
//		Terminating                  bool   // it is Failing only because it got its stop signal; its checks still pass
//		Expired                      bool   // it is Failing because its short-lived host has expired
//		Unreachable                  bool   // it is Failing because nobody confirms it, and its host does not answer the proxy's probes
//		Gone                         bool   // it gets no traffic, after a probe or as an unready pod; it is listed only so that its region spills
//		PortsAnswer                  bool   // it is Silent, but the proxy's probes find open ports in its foreign region, so that can have a share
//		// MaxShare is the percentage of its region's traffic that it gets at most, or zero. In View.Endpoints, Weight follows it.
//		MaxShare float32
//		// Release names the version that it runs: its trait release, or else its image. It is printable, and may be empty.
//		Release string
//		// HostNames is nil if it has no label of a route, or if the catalog keeps no routes.
//		HostNames *HostNames
//	}
type Endpoint = core.Endpoint

// HostNames are the host names and wildcards in the labels of a machine's routes. It serves only these
// hosts. Route.LeadsTo reads them.
//
//	type HostNames struct {
//		Own []string // sorted
//	}
type HostNames = core.HostNames

// Service is one port of a machine.
//
//	type Service struct {
//		Name, Protocol string
//		Port           uint32
//	}
type Service = core.Service

// View is the answer about one app. The package comment explains answers without endpoints.
type View struct {
	Endpoints []Endpoint    // in the order in which to try them; shared, must not be modified
	Age       time.Duration // age of the oldest part of the answer; zero if everything is current
	Complete  bool          // every region is accounted for; if there are no endpoints, the app has no machine
	Whole     bool          // every region has answered once, or did not answer in time: see Wait
	Idle      uint32        // number of current machines that get no traffic: they are starting or stopping, fail their checks, have weight 0 or no address and port of their own, are in a region that is not needed, or the router holds them

	Covered    bool       // every region is accounted for; unlike Complete, also if all machines are idle
	WasCovered bool       // Covered was true once, the home can serve the app, or the answer is from the last-good file
	Coming     bool       // there is no endpoint, but the router has announced a machine in the last 5 s: Get waits for it
	Unhealthy  []Endpoint // the idle machines that only their checks keep from getting traffic; shared, must not be modified
	Candidates []Endpoint // the machines from which Endpoints were chosen: also the Unhealthy, the Gone, those that repeat an address and port, and those of regions that are not needed; shared
	Asleep     []Endpoint // the idle machines that their daemons have put to sleep, the nearest first; shared
}

// AllApps is the name under which a catalog with Config.AllApps describes its list of apps.
// The View has no endpoints. It is Whole once the apps of the fleet have their first
// answers, and Covered while no app can be missing. With Config.Routes alone, it describes the
// apps that this option watches.
const AllApps = fleet.AllApps

// Lookup returns what is known of an app. The second result is false if nothing is known, as before Watch. It
// takes no lock and allocates nothing.
func (c *Client) Lookup(app string) (view View, known bool) {
	e, stale := c.table.get(app), c.table.stale.Load()
	if e != nil {
		view.Endpoints, view.Candidates, view.Idle = e.endpoints, e.endpoints, e.idle
		view.Complete, view.Whole, view.Covered, view.WasCovered = e.complete, e.whole, e.covered, e.wasCovered
		if r := e.rare; r != nil {
			view.Unhealthy, view.Candidates = r.unhealthy, r.candidates
			view.Asleep = r.asleep
			view.Coming = !r.comingUntil.IsZero() && time.Now().Before(r.comingUntil)
		}
		if e.stale != 0 {
			view.Age = age(e.stale)
		}
	}
	if stale != 0 { // only outdated answers read the clock
		view.Complete, view.Covered, view.Age = false, false, max(view.Age, age(stale))
	}
	return view, e != nil
}
