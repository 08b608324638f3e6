// Package overview has the summary of a whole fleet that the router's page, firebreak top and
// firebreak status show. A region that does not answer keeps its last figures; its coverage says so.
//
// Summarize is a pure function. The JSON keys are an interface for users: see
// docs/reference/openapi-router.json.
//
// This package is not a supported API: any release may change it.
package overview

import (
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/requestcount"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/poolview"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/health"
)

// Fleet is the summary of a fleet.
type Fleet struct {
	Name     string             `json:"fleet"`
	AtMS     int64              `json:"at_unix_ms"`
	Headline string             `json:"headline" doc:"one sentence that names the most urgent alarms and warnings; the first line of firebreak status"`
	Router   Router             `json:"router"`
	Complete bool               `json:"complete"` // every region is covered, and the list of regions is current
	Coverage coverage.ByRegion  `json:"coverage"`
	Regions  []Region           `json:"regions"`
	Nodes    []Node             `json:"nodes"`
	Edges    []Edge             `json:"edges"`
	Runway   *Runway            `json:"runway,omitempty"` // nil if no process renews its certificate
	Alarms   []alarm.Alarm      `json:"alarms"`           // as alarm.Lines arranges them
	Warnings []alarm.Alarm      `json:"warnings,omitempty" doc:"spills, apps that are short of healthy machines, and other findings that are no alarms"`
	Requests []requestcount.App `json:"requests,omitempty" doc:"the requests and errors of the last minute, by app and region; those with the most errors first"`
	Picture  *Picture           `json:"picture,omitempty" doc:"what the page draws"` // set by NewSnapshot

	Troubles   []alarm.Alarm `json:"-"` // the same, one for each place
	Expired    []Node        `json:"-"` // short-lived region nodes that have expired; they are not in Nodes
	HasMembers bool          `json:"-"` // as in health.View
	Joins      []health.Join `json:"-"`
}

// Router describes the router that built the summary.
type Router struct {
	Name           string `json:"name"`
	Version        string `json:"version"`
	GlobalNode     string `json:"global_node"`      // the global node that it follows; empty if none
	DirectoryAgeMS int64  `json:"directory_age_ms"` // negative: no global node has answered since its start
	Watches        uint64 `json:"watches"`
}

// Region has the last known figures of one region.
type Region struct {
	Name       string  `json:"region"`
	Locality   string  `json:"locality"`
	Covered    bool    `json:"covered"`
	Answers    bool    `json:"answers"` // one of its nodes answers; it may still not be covered
	Draining   bool    `json:"draining"`
	Apps       uint64  `json:"apps"`
	Machines   uint64  `json:"machines"`
	Contested  uint64  `json:"contested"`          // machines that several workers claim
	Withheld   uint64  `json:"withheld"`           // records that the gateway has received but does not show
	Braked     uint64  `json:"held"`               // apps whose withdrawal the brake holds
	Updates    float64 `json:"updates_per_second"` // changesets per second; negative if unknown
	P50MS      int64   `json:"propagation_p50_ms"` // negative if unknown
	P99MS      int64   `json:"propagation_p99_ms"`
	ByGateway  string  `json:"gateway"` // the gateway that reported these figures; empty if none has yet
	NodesUp    int     `json:"nodes_up"`
	NodesDoubt int     `json:"nodes_suspected"`
	NodesDown  int     `json:"nodes_down"`

	NodesExpired int `json:"nodes_expired"` // they are in none of the other counts

	Transit []Transit `json:"transit"` // empty if no change was timed in the last 30 minutes

	Requests *Requests `json:"requests,omitempty" doc:"recent tries at this region's machines, as its own edges count them, or else as other edges do; absent if the last minute had none"`

	MembersComplete bool `json:"-"` // Fleet.Nodes has all its nodes
}

// Requests counts the tries at a region's machines in the last few seconds.
type Requests struct {
	Sent     uint64 `json:"sent"`
	Failed   uint64 `json:"failed"`
	WindowMS int64  `json:"window_ms"` // the time that the counts cover
}

// Transit is how long changes of a region's machines took in one tier, from the worker's commit to
// the proxies of this router.
type Transit struct {
	Tier    string  `json:"tier"` // region, router, edge or total
	P50MS   float64 `json:"p50_ms"`
	P99MS   float64 `json:"p99_ms"`
	Samples uint32  `json:"samples"`
}

// Node is one process of the fleet.
type Node struct {
	Role            string `json:"role"`
	Region          string `json:"region"`
	Name            string `json:"name"`
	State           string `json:"state"`        // alive, suspected, dead, restarting, draining, stopped, joining or unstarted; unreachable if nobody says
	StateAgeMS      int64  `json:"state_age_ms"` // time in this state; zero if it is alive
	Ready           bool   `json:"ready"`
	Because         string `json:"because"` // why it is not ready
	Reason          string `json:"reason"`  // why it needs attention, in a few words; empty if it does not
	Gateway         bool   `json:"gateway"`
	Behind          uint64 `json:"behind"` // changesets that it has not received yet
	Alarms          int    `json:"alarms"`
	Version         string `json:"version"` // empty if unknown
	CertificateEnds int64  `json:"certificate_ends_unix_ms"`
	Joined          bool   `json:"joined"`  // its certificate is from the fleet's issuer
	Revoked         bool   `json:"revoked"` // it runs with a revoked certificate
	GRPC            string `json:"grpc"`    // host:port that clients dial; empty if unknown

	Status proto.Message     `json:"-"` // its last status message; nil if there was none
	Reach  alarm.Reach       `json:"-"` // of the last call to its own address
	Member health.Membership `json:"-"`
}

// Edge is one edge, or one catalog inside a proxy.
type Edge struct {
	Name            string `json:"name"`
	Home            string `json:"home"`         // its region; empty if it has none, or has not reported one
	State           string `json:"state"`        // alive, joining or unstarted, or unreachable if it follows no router
	StateAgeMS      int64  `json:"state_age_ms"` // time since it was last seen; zero if it is alive
	ShortLived      bool   `json:"short_lived"`  // it leaves the roster by itself
	Ready           bool   `json:"ready"`        // false too while its check hangs, or keeps failing
	Reason          string `json:"reason"`       // why it needs attention, in a few words; empty if it does not
	Router          string `json:"router"`       // that it follows, or followed last
	MapAgeMS        int64  `json:"map_age_ms"`   // how long its proxy has routed by an old map; zero while the map is current
	Version         string `json:"version"`      // empty if unknown
	CertificateEnds int64  `json:"certificate_ends_unix_ms"`
	Joined          bool   `json:"joined"`  // its certificate is from the fleet's issuer
	Metrics         string `json:"metrics"` // host:port that Prometheus scrapes; empty for none

	ClosedPaths []poolview.ClosedPath `json:"closed_paths,omitempty"` // regions that it cannot reach; none unless it is alive

	Report *routerv1.EdgeReport `json:"-"` // its last report; nil if there was none
	Member health.Membership    `json:"-"`
}
