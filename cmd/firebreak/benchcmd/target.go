package benchcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/devfile"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
)

// target says which processes get the load: those that the flags name, else all of a
// dev federation.
type target struct {
	routers, nodes []string
	identity       identity.Files
	dev            string
}

func (t *target) register(c *cobra.Command) {
	f := c.Flags()
	f.StringSliceVar(&t.routers, "router", nil, "host:port of routers (default all of the dev federation)")
	f.StringSliceVar(&t.nodes, "node", nil, "host:port of region nodes to write on (default all of the dev federation)")
	f.StringVar(&t.identity.Cert, "cert", "", "certificate to call with")
	f.StringVar(&t.identity.Key, "key", "", "its key")
	f.StringVar(&t.identity.CA, "ca", "", "authorities of the fleet")
	f.StringVar(&t.dev, "dev", "", "directory of a dev federation (default $FIREBREAK_DEV, else firebreak/dev in $XDG_STATE_HOME)")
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
func (t *target) dial(role string) (places, error) {
	given := t.routers
	if role == "region" {
		given = t.nodes
	}
	var dev *devfile.Dev // if the flags name addresses, a federation that happens to run is ignored
	if t.dev != "" || len(t.routers)+len(t.nodes) == 0 {
		var err error
		if dev, err = client.Federation(t.dev); err != nil {
			return nil, err
		}
		if dev == nil {
			where := cmp.Or(t.dev, "its default directory")
			return nil, exit.With(exit.Usage, fmt.Errorf("no %s to call: give its address, or start 'firebreak dev' (none runs in %s)", role, where))
		}
	}
	source, err := client.LoadIdentity(t.identity, dev)
	if err != nil {
		return nil, err
	}
	roles := []identity.Role{identity.Router}
	if role == "region" {
		roles = []identity.Role{identity.Node, identity.Gateway}
	}
	names := map[string]string{}
	if len(given) == 0 && dev != nil {
		for _, n := range dev.Of(role) {
			given = append(given, n.GRPC)
			names[n.GRPC] = strings.TrimPrefix(n.Region+"/"+n.Name, "/") + " (" + n.GRPC + ")"
		}
	}
	if len(given) == 0 {
		return nil, exit.With(exit.Usage, fmt.Errorf("no %s to call: give its address, or start 'firebreak dev'", role))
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
