package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/operator"
	"github.com/firebreak-dev/firebreak/internal/host/devfile"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// target says which process a command asks. It comes from flags, variables, a
// context, or a running dev federation.
type target struct {
	routers       []string
	node          string
	socket        string
	cert, key, ca string
	dev           string
	context       string
	givenFlags    []string // address flags that the user gave
	socketDir     string   // directory with the sockets of this host's nodes
}

// defaultRun is the directory of sockets in the packaged configuration.
const defaultRun = "/run/firebreak"

// processKinds is a set of kinds of processes that a command can ask.
type processKinds uint8

const (
	aNode processKinds = 1 << iota // region or global
	aRouter
)

// register adds the flags of commands that ask one node.
func (t *target) register(c *cobra.Command) { t.registerOf(c, aNode) }

func (t *target) registerOf(c *cobra.Command, kinds processKinds) {
	f := c.Flags()
	if kinds&aRouter != 0 {
		f.StringSliceVar(&t.routers, "router", nil, "host:port of a router; several are tried in turn")
	}
	if kinds&aNode != 0 {
		f.StringVar(&t.node, "node", "", "host:port of one region or global node, or region/name in a dev federation")
		f.StringVar(&t.socket, "socket", "", "unix socket of the region node on this host")
	}
	f.StringVar(&t.cert, "cert", "", "client certificate")
	f.StringVar(&t.key, "key", "", "key of the client certificate")
	f.StringVar(&t.ca, "ca", "", "certificate authorities of the fleet")
	f.StringVar(&t.context, "context", "", "named fleet to ask: see 'firebreak context'")
	f.StringVar(&t.dev, "dev", "", "directory of a dev federation (default $FIREBREAK_DEV, else firebreak/dev in $XDG_STATE_HOME)")
}

// resolve fills what the flags leave open: first from environment variables,
// then from the context. If neither contains an address, it uses this host's
// region node or a running dev federation.
func (t *target) resolve(f *pflag.FlagSet) error {
	if f.Lookup("dev") == nil {
		return nil // the command asks no process
	}
	for _, name := range []string{"router", "node", "socket"} {
		if f.Changed(name) {
			t.givenFlags = append(t.givenFlags, "--"+name)
		}
	}
	if t.context != "" && t.dev != "" {
		return exit.With(exit.Usage, errors.New("--context and --dev name two places: give one"))
	}
	if t.dev != "" || len(t.givenFlags) > 0 && !t.hasAddress() {
		return nil // the name of a node in a dev federation
	}
	more := settings{}
	if t.context == "" {
		more = environment()
	}
	if t.context != "" || more.hasAddress() || len(t.givenFlags) > 0 || os.Getenv(devfile.EnvDir) == "" {
		all, err := readContexts()
		if err != nil {
			return err
		}
		named, err := all.get(cmp.Or(t.context, all.Current))
		if err != nil {
			return err
		}
		more = more.withDefaults(named)
	}
	if !more.hasAddress() && len(t.givenFlags) == 0 {
		t.useHostSocket()
		return nil
	}
	now := settings{t.routers, t.node, t.socket, t.cert, t.key, t.ca}.withDefaults(more)
	t.routers, t.node, t.socket, t.cert, t.key, t.ca = now.Router, now.Node, now.Socket, now.Cert, now.Key, now.CA
	return nil
}

// useHostSocket selects the region node of this host, if there is one, and
// unless the user may mean a node, another fleet or a running dev federation.
func (t *target) useHostSocket() {
	if t.node != "" || t.socket != "" || t.context != "" || t.dev != "" || slices.Contains(t.givenFlags, "--router") {
		return
	}
	socket := filepath.Join(t.socketDir, "region.sock")
	if info, err := os.Stat(socket); err != nil || info.Mode().Type() != fs.ModeSocket {
		return
	}
	if len(t.routers) == 0 { // without routers, a dev federation may be meant
		if dev, err := t.federation(); dev != nil || err != nil || os.Getenv(devfile.EnvDir) != "" {
			return
		}
	}
	t.socket = socket
}

// oneNode returns the node that the flags name, or else the region node of this
// host.
func (t *target) oneNode(role string) ([]endpoint, *dialer, error) {
	t.useHostSocket()
	if t.node == "" && t.socket == "" {
		return nil, nil, exit.With(exit.Usage, fmt.Errorf("this command asks one %s: give --node or --socket, or run it on the node's host", strings.TrimSpace(role+" node")))
	}
	return t.nodesToAsk(role, nil)
}

// hasAddress reports whether there is an address. Then nothing from a running
// dev federation is used, including its certificate.
func (t *target) hasAddress() bool {
	return len(t.routers) > 0 || t.socket != "" || strings.Contains(t.node, ":")
}

// checkOneAddress refuses address flags that exclude each other.
func (t *target) checkOneAddress() error {
	if len(t.givenFlags) > 1 {
		return exit.With(exit.Usage, fmt.Errorf("%s name different places: give one", strings.Join(t.givenFlags, " and ")))
	}
	return nil
}

// endpoint is a process that can be asked.
type endpoint struct {
	role    string // as in dev.json; empty if unknown
	region  string
	name    string
	address string // host:port, or the path of a socket
	local   bool   // address is a unix socket
	pid     int
}

func (p endpoint) String() string {
	switch {
	case p.name == "":
		return p.address
	case p.region != "":
		return p.region + "/" + p.name + " (" + p.address + ")"
	}
	return p.name + " (" + p.address + ")"
}

// flag returns the value for --node.
func (p endpoint) flag() string {
	if p.pid > 0 {
		return nodePath(p.region, p.name)
	}
	return p.address
}

// dialer connects to endpoints.
type dialer struct {
	identity *identity.Source
}

// federation returns the running dev federation, or nil.
func (t *target) federation() (*devfile.Dev, error) { return operator.Federation(t.dev) }

func (t *target) devDir() (string, error) {
	if t.dev != "" {
		return t.dev, nil
	}
	return devfile.DefaultDir()
}

var errNobody = errors.New("nobody to ask: give an address by a flag, a FIREBREAK_ variable or 'firebreak context use', or start 'firebreak dev'")

// noFederationError explains why there is no dev federation to ask.
func (t *target) noFederationError() error {
	dir, err := t.devDir()
	switch {
	case err == nil && devfile.InUse(dir):
		return exit.With(exit.Unanswered, fmt.Errorf("the federation in %s is starting: try again in a few seconds", dir))
	case t.dev != "":
		return exit.With(exit.Usage, fmt.Errorf("there is no dev federation in %s: 'firebreak dev' makes one", dir))
	}
	return exit.With(exit.Usage, errNobody)
}

// routersToAsk returns the routers that the flags name, or those of the dev
// federation.
func (t *target) routersToAsk() ([]endpoint, *dialer, error) {
	if err := t.checkOneAddress(); err != nil {
		return nil, nil, err
	}
	if len(t.routers) == 0 && (t.node != "" || t.socket != "") {
		return nil, nil, exit.With(exit.Usage, errors.New("this command asks a router: give --router"))
	}
	d, dev, err := t.dialer()
	if err != nil {
		return nil, nil, err
	}
	if dev != nil && len(t.routers) == 0 {
		return endpointsOf(dev.Of("router")), d, nil
	}
	endpoints := make([]endpoint, len(t.routers))
	for i, a := range t.routers {
		if err := config.CheckDialable(a); err != nil {
			return nil, nil, exit.With(exit.Usage, fmt.Errorf("--router %w", err))
		}
		endpoints[i] = endpoint{role: "router", address: a}
	}
	return endpoints, d, nil
}

// nodesToAsk returns the node that the flags name, or the dev federation's
// nodes with the given role for which keep returns true.
func (t *target) nodesToAsk(role string, keep func(devfile.Node) bool) ([]endpoint, *dialer, error) {
	if err := t.checkOneAddress(); err != nil {
		return nil, nil, err
	}
	if t.socket != "" {
		return []endpoint{{role: "region", address: t.socket, local: true}}, &dialer{}, nil
	}
	if len(t.routers) > 0 && t.node == "" {
		return nil, nil, exit.With(exit.Usage, errors.New("this command asks a node: give --node"))
	}
	if strings.Contains(t.node, ":") {
		if err := config.CheckDialable(t.node); err != nil {
			return nil, nil, exit.With(exit.Usage, fmt.Errorf("--node %w", err))
		}
	}
	d, dev, err := t.dialer()
	if err != nil {
		return nil, nil, err
	}
	if strings.Contains(t.node, ":") {
		return []endpoint{{role: role, address: t.node}}, d, nil
	}
	if t.node != "" {
		p, err := findNode(dev, t.node)
		return []endpoint{p}, d, err
	}
	var out []endpoint
	for _, n := range dev.Nodes {
		if n.Role == role && keep(n) {
			out = append(out, endpointsOf([]devfile.Node{n})...)
		}
	}
	return out, d, nil
}

// findNode finds a node of a dev federation by region/name, or by name alone if
// that is unique.
func findNode(dev *devfile.Dev, name string) (endpoint, error) {
	var found []endpoint
	for _, p := range endpointsOf(dev.Nodes) {
		if p.region+"/"+p.name == name || p.name == name {
			found = append(found, p)
		}
	}
	switch len(found) {
	case 0:
		return endpoint{}, exit.With(exit.Usage, fmt.Errorf("the dev federation has no node %q: 'firebreak status' lists them", name))
	case 1:
		return found[0], nil
	}
	return endpoint{}, exit.With(exit.Usage, fmt.Errorf("several nodes are named %q: give region/name", name))
}

// dialer loads the client certificate: the one that the flags name, or that of
// the dev federation's operator. It returns a nil federation if the flags
// contain an address and not --dev.
func (t *target) dialer() (*dialer, *devfile.Dev, error) {
	var dev *devfile.Dev
	if t.dev != "" || !t.hasAddress() {
		var err error
		if dev, err = t.federation(); err != nil {
			return nil, nil, err
		}
		if dev == nil {
			return nil, nil, t.noFederationError()
		}
	}
	source, err := operator.Identity(identity.Files{Cert: t.cert, Key: t.key, CA: t.ca}, dev)
	if err != nil {
		return nil, nil, err
	}
	return &dialer{identity: source}, dev, nil
}

func endpointsOf(nodes []devfile.Node) []endpoint {
	out := make([]endpoint, len(nodes))
	for i, n := range nodes {
		out[i] = endpoint{role: n.Role, region: n.Region, name: n.Name, address: n.GRPC, pid: n.PID}
	}
	return out
}
