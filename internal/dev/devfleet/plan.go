package devfleet

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// FleetName is the name of every development fleet. Two of them cannot mix, because
// each has its own certificate authority.
const FleetName = "dev"

// gatewaysPerRegion is the number of gateways in a region: its first nodes. A fleet without
// global nodes has no gateways.
const gatewaysPerRegion = 2

// The limits of one machine.
const (
	maxRegions = 64
	maxWorkers = 256
	maxGlobals = 16
	maxRouters = 16
	maxNodes   = 300
)

// Role is what a node is run as.
type Role string

// The roles.
const (
	Region Role = "region"
	Global Role = "global"
	Router Role = "router"
)

// Spec says how large a fleet is.
type Spec struct {
	Regions []fleet.Region `json:"regions"`
	Workers int            `json:"workers"` // of each region
	Globals int            `json:"globals"`
	Routers int            `json:"routers"`

	// Sites are set only in a flat fleet. Its one region has the workers of all sites.
	// Their names are those that they would have if each site were a region.
	Sites []fleet.Region `json:"sites,omitempty"`
}

// FlatRegion is the name of the one region of a flat fleet.
const FlatRegion fleet.Region = "flat"

// Flat returns the same fleet as one region.
func (s Spec) Flat() Spec {
	s.Sites, s.Regions = s.Regions, []fleet.Region{FlatRegion}
	s.Workers *= len(s.Sites)
	return s
}

// Where lists the sites of a flat fleet, and the regions of any other.
func (s Spec) Where() []fleet.Region {
	if len(s.Sites) > 0 {
		return s.Sites
	}
	return s.Regions
}

// Check reports every problem at once.
func (s Spec) Check() error {
	var errs []error
	if len(s.Regions) == 0 {
		errs = append(errs, errors.New("regions: want at least one"))
	}
	for i, r := range s.Regions {
		if err := r.Check(); err != nil {
			errs = append(errs, fmt.Errorf("regions: %w", err))
		} else if slices.Contains(s.Regions[:i], r) {
			errs = append(errs, fmt.Errorf("regions: %s is named twice", r))
		}
	}
	within := func(what string, n, lo, hi int) {
		if n < lo || n > hi {
			errs = append(errs, fmt.Errorf("%s: %d is out of range (%d to %d)", what, n, lo, hi))
		}
	}
	within("regions", len(s.Regions), 0, maxRegions)
	within("workers", s.Workers, 1, maxWorkers)
	within("globals", s.Globals, 1, maxGlobals)
	within("routers", s.Routers, 1, maxRouters)
	if n := len(s.Regions)*s.Workers + s.Globals + s.Routers; len(errs) == 0 && n > maxNodes {
		errs = append(errs, fmt.Errorf("%d nodes exceed the limit of %d on one host", n, maxNodes))
	}
	return errors.Join(errs...)
}

// Node is one node of a plan. Its addresses are host:port.
type Node struct {
	Role    Role         `json:"role"`
	Region  fleet.Region `json:"region,omitempty"` // of region nodes only
	Name    fleet.Worker `json:"name"`
	Site    fleet.Region `json:"site,omitempty"` // of the nodes of a flat region
	Gateway bool         `json:"gateway,omitempty"`
	Gossip  string       `json:"gossip,omitempty"` // UDP; routers have none
	GRPC    string       `json:"grpc"`
	Admin   string       `json:"admin"`
	HTTP    string       `json:"http,omitempty"` // global nodes have none

	Postgres string `json:"postgres,omitempty"` // global nodes have none
}

// String gives region/name, global/name or router/name: also the node's
// directory below that of the fleet.
func (n Node) String() string {
	if n.Role == Region {
		return string(n.Region) + "/" + string(n.Name)
	}
	return string(n.Role) + "/" + string(n.Name)
}

// Where returns the node's site in a flat fleet, and its region in any other.
func (n Node) Where() fleet.Region {
	if n.Site != "" {
		return n.Site
	}
	return n.Region
}

// Place is where a region node's machines are.
func (n Node) Place() Place { return Place{Region: n.Region, Worker: n.Name} }

// ID is what the node's certificate says.
func (n Node) ID() identity.ID {
	id := identity.ID{Fleet: FleetName, Name: string(n.Name)}
	switch {
	case n.Role == Global:
		id.Role = identity.Global
	case n.Role == Router:
		id.Role = identity.Router
	case n.Gateway:
		id.Role, id.Region = identity.Gateway, string(n.Region)
	default:
		id.Role, id.Region = identity.Node, string(n.Region)
	}
	return id
}

// Plan lists the nodes of a fleet. It is saved in the fleet's directory, where
// --resume finds it.
type Plan struct {
	Spec        Spec                                  `json:"spec"`
	Generations map[fleet.Region]appreport.Generation `json:"generations"`
	Nodes       []Node                                `json:"nodes"`            // globals, region nodes by place, routers
	Guests      []Node                                `json:"guests,omitempty"` // workers without a daemon; no check is about them
}

// NewPlan names the nodes and gives the regions generations. Ports come later.
func NewPlan(s Spec) Plan {
	p := Plan{Spec: s, Generations: map[fleet.Region]appreport.Generation{}}
	for i := range s.Globals {
		p.Nodes = append(p.Nodes, Node{Role: Global, Name: name("global", i)})
	}
	var workers []Node
	for _, r := range s.Regions {
		p.Generations[r] = appreport.Generation{Number: 1, Bits: rand.Uint64()}
		workers = append(workers, s.workers(r)...)
	}
	slices.SortFunc(workers, func(a, b Node) int { return a.Place().Compare(b.Place()) })
	p.Nodes = append(p.Nodes, workers...)
	for i := range s.Routers {
		p.Nodes = append(p.Nodes, Node{Role: Router, Name: name("router", i)})
	}
	return p
}

// workers names the nodes of a region.
func (s Spec) workers(r fleet.Region) []Node {
	var out []Node
	if len(s.Sites) == 0 {
		for i := range s.Workers {
			out = append(out, Node{Role: Region, Region: r, Name: name(string(r), i), Gateway: s.isGateway(i)})
		}
		return out
	}
	for _, site := range s.Sites {
		for i := range s.Workers / len(s.Sites) {
			out = append(out, Node{Role: Region, Region: r, Site: site, Name: name(string(site), i), Gateway: s.isGateway(len(out))})
		}
	}
	return out
}

func (s Spec) isGateway(i int) bool { return i < gatewaysPerRegion && s.Globals > 0 }

func name(prefix string, i int) fleet.Worker { return fleet.Worker(fmt.Sprintf("%s-%d", prefix, i+1)) }

// Of returns the nodes of a role, in the order of the plan.
func (p Plan) Of(role Role) []Node {
	return slices.DeleteFunc(slices.Clone(p.Nodes), func(n Node) bool { return n.Role != role })
}

// In returns the nodes of a region.
func (p Plan) In(r fleet.Region) []Node {
	return slices.DeleteFunc(p.Of(Region), func(n Node) bool { return n.Region != r })
}

// At returns the nodes of a site.
func (p Plan) At(site fleet.Region) []Node {
	return slices.DeleteFunc(p.Of(Region), func(n Node) bool { return n.Where() != site })
}

// AddGuest adds a worker without a daemon to the first region, unless there is one. A person
// can publish machines there, and no daemon ends them.
func (p *Plan) AddGuest() {
	if len(p.Guests) == 0 {
		p.Guests = []Node{{Role: Region, Region: p.Spec.Regions[0], Name: "guest"}}
	}
}

// IsGuest reports whether a worker has no daemon.
func (p Plan) IsGuest(at Place) bool {
	return slices.ContainsFunc(p.Guests, func(n Node) bool { return n.Place() == at })
}

// All returns every node, guests included.
func (p Plan) All() []Node { return slices.Concat(p.Nodes, p.Guests) }

// Places returns the workers in the order of placement.
func (p Plan) Places() []Place {
	var out []Place
	for _, n := range p.Of(Region) {
		out = append(out, n.Place())
	}
	slices.SortFunc(out, Place.Compare)
	return out
}

// maxSeeds is the greatest number of peers whose addresses a node has at its start.
const maxSeeds = 5

// Seeds returns the gossip addresses of the peers that follow n in the plan. After the last
// node comes the first, so that all nodes are seeds of equally many.
func (p Plan) Seeds(n Node) []string {
	peers := p.Of(n.Role)
	if n.Role == Region {
		peers = p.In(n.Region)
	}
	at := slices.Index(peers, n)
	var out []string
	for i := 1; i <= len(peers) && len(out) < maxSeeds; i++ { // a guest is not among the peers, and may need all
		if peer := peers[(at+i)%len(peers)]; peer != n {
			out = append(out, peer.Gossip)
		}
	}
	return out
}

// Addresses returns the gRPC addresses of the nodes of a role.
func (p Plan) Addresses(role Role) []string {
	var out []string
	for _, n := range p.Of(role) {
		out = append(out, n.GRPC)
	}
	return out
}
