package client

import (
	"cmp"
	"os"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// The roles of processes, as in dev.json.
const (
	AnyRole = ""
	Region  = alarm.RoleRegion
	Global  = alarm.RoleGlobal
	Router  = alarm.RoleRouter
)

// Endpoint is a process that can be asked. Only Address is always known.
type Endpoint struct {
	Role    string
	Region  string
	Name    string
	Address string // host:port, or the path of a socket
	Socket  bool   // Address is a unix socket

	inDev bool // a process of the dev fleet
}

func (e Endpoint) String() string {
	if e.Name == "" {
		return e.Address
	}
	return e.path() + " (" + e.Address + ")"
}

func (e Endpoint) path() string { return strings.TrimPrefix(e.Region+"/"+e.Name, "/") }

// Flag returns the value for --node.
func (e Endpoint) Flag() string {
	if e.inDev {
		return e.path()
	}
	return e.Address
}

// Routers returns the routers that the user has named, or those of the dev fleet.
func (c *Client) Routers() ([]Endpoint, error) {
	if err := c.checkOneAddress(); err != nil {
		return nil, err
	}
	if !c.HasRouter() && c.HasNode() {
		return nil, exit.Usagef("this command needs a router and an operator's certificate: " +
			"run it on the host where you ran 'firebreak init', or give --router, --cert, --key and --ca")
	}
	if !c.HasRouter() {
		return c.devNodes(Router)
	}
	if _, err := c.identity(); err != nil {
		return nil, err
	}
	endpoints := make([]Endpoint, len(c.cfg.Router))
	for i, address := range c.cfg.Router {
		if err := config.CheckDialable(address); err != nil {
			return nil, exit.Usagef("--router %w", err)
		}
		endpoints[i] = Endpoint{Role: Router, Address: address}
	}
	return endpoints, nil
}

// Nodes returns the node that the user has named, or all nodes of a role in the dev fleet.
func (c *Client) Nodes(role string) ([]Endpoint, error) {
	if err := c.checkOneAddress(); err != nil {
		return nil, err
	}
	switch {
	case c.HasNode():
		node, err := c.namedNode(role)
		return []Endpoint{node}, err
	case c.HasRouter():
		return nil, exit.Usagef("this command needs a node: give --node")
	}
	return c.devNodes(role)
}

// Node returns the node that the user has named, or else the region node of this host.
func (c *Client) Node(role string) (Endpoint, error) {
	if c.HasNode() {
		if err := c.checkOneAddress(); err != nil {
			return Endpoint{}, err
		}
		return c.namedNode(role)
	}
	if socket := c.cfg.hostSocket(); socket != "" && len(c.flags) == 0 {
		return Endpoint{Role: Region, Address: socket, Socket: true}, nil
	}
	return Endpoint{}, exit.Usagef(
		"this command needs one %s: give --node or --socket; 'firebreak status -v' lists the nodes", strings.TrimSpace(role+" node"))
}

// Processes returns the routers and the node that the user has named, or else every process of
// the dev fleet.
func (c *Client) Processes() (all []Endpoint, err error) {
	if !c.HasRouter() && !c.HasNode() {
		return c.devNodes(Region, Global, Router)
	}
	routers, node := c.Split()
	if c.HasRouter() {
		if all, err = routers.Routers(); err != nil {
			return nil, err
		}
	}
	if !c.HasNode() {
		return all, nil
	}
	named, err := node.namedNode(AnyRole)
	return append(all, named), err
}

// checkOneAddress refuses address flags that exclude each other.
func (c *Client) checkOneAddress() error {
	if len(c.flags) > 1 {
		return exit.Usagef("%s cannot be used together", strings.Join(c.flags, " and "))
	}
	return nil
}

func (c *Client) namedNode(role string) (Endpoint, error) {
	if c.cfg.Socket != "" {
		return Endpoint{Role: Region, Address: c.cfg.Socket, Socket: true}, nil
	}
	if c.cfg.namesNode() {
		return c.devNode(c.cfg.Node)
	}
	if err := config.CheckDialable(c.cfg.Node); err != nil {
		return Endpoint{}, exit.Usagef("--node %w", err)
	}
	_, err := c.identity()
	return Endpoint{Role: role, Address: c.cfg.Node}, err
}

// devNode finds a process of the dev fleet by region/name, or by its name alone if that is
// unique.
func (c *Client) devNode(name string) (Endpoint, error) {
	found, err := c.devNodes(Region, Global, Router)
	if err != nil {
		return Endpoint{}, err
	}
	found = slices.DeleteFunc(found, func(e Endpoint) bool { return e.Region+"/"+e.Name != name && e.Name != name })
	switch len(found) {
	case 0:
		return Endpoint{}, exit.Usagef("the dev fleet has no node %q: 'firebreak status -v' lists them", name)
	case 1:
		return found[0], nil
	}
	return Endpoint{}, exit.Usagef("several nodes are named %q: give region/name", name)
}

// devNodes returns the processes of the dev fleet that have one of the roles.
func (c *Client) devNodes(roles ...string) ([]Endpoint, error) {
	if _, err := c.identity(); err != nil {
		return nil, err
	}
	dev, err := c.devFleet()
	if dev == nil {
		return nil, cmp.Or(err, exit.With(exit.Usage, noFleetError(os.Stat)))
	}
	var out []Endpoint
	for _, role := range roles {
		for _, n := range dev.Of(role) {
			out = append(out, Endpoint{Role: role, Region: n.Region, Name: n.Name, Address: n.GRPC, inDev: n.PID > 0})
		}
	}
	return out, nil
}
