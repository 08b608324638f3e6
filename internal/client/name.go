package client

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// namesNode reports whether the settings give the node by its name instead of its address.
func (s Settings) namesNode() bool { return s.Node != "" && !strings.Contains(s.Node, ":") }

// namesDevNode reports whether the node's name is one of a dev fleet. A running dev fleet goes before the
// current context, so that a command for it never reaches a real node of the same name.
func (cfg Config) namesDevNode() bool {
	return cfg.namesNode() && (cfg.Dev != "" || cfg.Context == "" && !cfg.hasAddress() && mayMeanDev())
}

// ResolveNode asks a router for the address of a node that is given as REGION/NAME or NAME, and returns a
// client for that address. It returns c if there is no such name, or no router to ask.
func (c *Client) ResolveNode(ctx context.Context) (*Client, error) {
	routers := c.Around()
	if !c.cfg.namesNode() || c.cfg.namesDevNode() || !routers.HasRouter() {
		return c, nil
	}
	var fleet overview.Fleet
	err := routers.AskRouter(ctx, View("fleet", &fleet))
	if err != nil {
		return nil, fmt.Errorf("cannot look up node %q, so give --node HOST:PORT: %w", c.cfg.Node, err)
	}
	resolved := *c
	resolved.cfg.Node, err = addressOf(c.cfg.Node, fleet.Nodes)
	return &resolved, err
}

// addressOf finds a node by REGION/NAME, by ROLE/NAME if it has no region, or by its name alone.
func addressOf(name string, nodes []overview.Node) (string, error) {
	var paths []string
	nodes = slices.DeleteFunc(nodes, func(n overview.Node) bool {
		path := n.Role + "/" + n.Name
		if n.Role == Region {
			path = n.Region + "/" + n.Name
		}
		if name != path && name != n.Name {
			return true
		}
		paths = append(paths, path)
		return false
	})
	switch {
	case len(nodes) == 0:
		return "", exit.Usagef("the router knows no node %q: 'firebreak status -v' lists the nodes", name)
	case len(nodes) > 1:
		return "", exit.Usagef("several nodes are named %q: give %s", name, strings.Join(paths, " or "))
	case nodes[0].GRPC == "":
		return "", exit.With(exit.Unanswered, fmt.Errorf("the router knows no address of node %q: give --node HOST:PORT", name))
	}
	return nodes[0].GRPC, nil
}
