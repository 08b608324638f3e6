package benchload

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/file/devfile"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
)

// Target says which processes get the load. Without addresses, all those of a dev fleet do.
type Target struct {
	Routers  []string       // host:port of each
	Nodes    []string       // host:port of region nodes to write on
	Identity identity.Files // zero means that of the dev fleet's operator
	Dev      string         // directory of a dev fleet; empty means the default
}

// place is one process that is called.
type place struct {
	name string
	conn *grpc.ClientConn
}

// places are the processes of one role.
type places []place

// turn returns the process that gets operation i.
func (p places) turn(i uint64) place { return p[i%uint64(len(p))] }

func (p places) close() error {
	var errs []error
	for _, x := range p {
		errs = append(errs, x.conn.Close())
	}
	return errors.Join(errs...)
}

// dial returns connections to the processes of a role. They are made by the first
// calls, which fail if a process is down.
func (t Target) dial(role string) (places, error) {
	given := t.Routers
	if role == client.Region {
		given = t.Nodes
	}
	nobody := fmt.Errorf("no %s to call: give its address, or start 'firebreak dev'", role)
	var dev *devfile.Dev // if addresses are given, a fleet that happens to run is ignored
	if t.Dev != "" || len(t.Routers)+len(t.Nodes) == 0 {
		var err error
		if dev, err = client.DevFleet(t.Dev); err != nil {
			return nil, err
		}
		if dev == nil {
			where := cmp.Or(t.Dev, "the default directory")
			return nil, exit.With(exit.Usage, fmt.Errorf("%w (no dev fleet is running in %s)", nobody, where))
		}
	}
	source, err := client.LoadIdentity(t.Identity, dev)
	if err != nil {
		return nil, err
	}
	roles := []identity.Role{identity.Router}
	if role == client.Region {
		roles = []identity.Role{identity.Node, identity.Gateway}
	}
	names := map[string]string{}
	if len(given) == 0 && dev != nil {
		for _, n := range dev.Of(role) {
			given = append(given, n.GRPC)
			names[n.GRPC] = client.Endpoint{Region: n.Region, Name: n.Name, Address: n.GRPC}.String()
		}
	}
	if len(given) == 0 {
		return nil, exit.With(exit.Usage, nobody)
	}
	var out places
	for _, addr := range given {
		conn, err := rpc.Dial(addr, source, identity.HasRole(source.ID().Fleet, roles...))
		if err != nil {
			return nil, errors.Join(fmt.Errorf("%s: %w", addr, err), out.close())
		}
		out = append(out, place{cmp.Or(names[addr], addr), conn})
	}
	return out, nil
}

// at adds the name of the process to its error.
func at(p place, err error) error {
	if err == nil || errors.Is(err, context.Canceled) {
		return err
	}
	return fmt.Errorf("%s: %w", p.name, err)
}
