package cli

import (
	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cmdflag"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/join"
)

// processKinds is a set of kinds of processes that a command can ask.
type processKinds uint8

const (
	aNode processKinds = 1 << iota // region or global
	aRouter
)

// withNodeFlags adds the flags of commands that ask one node.
func (e *env) withNodeFlags(c *cobra.Command) *cobra.Command { return e.withTargetFlags(c, aNode) }

// withTargetFlags adds the flags of commands that ask processes of the given kinds and print an
// answer.
func (e *env) withTargetFlags(c *cobra.Command, kinds processKinds) *cobra.Command {
	return e.withOutputFlag(e.withRequestFlags(c, kinds))
}

// withRequestFlags is withTargetFlags for commands that have one output format, or their own flag for it.
func (e *env) withRequestFlags(c *cobra.Command, kinds processKinds) *cobra.Command {
	e.addTargetFlags(c, kinds)
	cmdflag.Positive(c.Flags(), &e.target.Timeout, "timeout", client.DefaultTimeout, "how long to wait for an answer")
	return c
}

// addTargetFlags adds the flags that say which process to ask, and with which certificate.
func (e *env) addTargetFlags(c *cobra.Command, kinds processKinds) {
	f, t := c.Flags(), &e.target
	if kinds&aRouter != 0 {
		f.StringSliceVar(&t.Router, "router", nil, "host:port of a router; if several are given, the first that answers is used")
	} else {
		// Scripts pass the same flags to every command: see checkUnusedRouter.
		f.StringSliceVar(&t.Relays, "router", nil, "")
		f.Lookup("router").Hidden = true
	}
	if kinds&aNode != 0 {
		f.StringVar(&t.Node, "node", "", "one region or global node: REGION/NAME, or host:port")
		f.StringVar(&t.Socket, "socket", "", "unix socket of the region node on this host")
	}
	f.StringVar(&t.Cert, "cert", "", "client certificate file")
	f.StringVar(&t.Key, "key", "", "key file of the client certificate")
	f.StringVar(&t.CA, "ca", "", "CA certificate file of the fleet")
	f.StringVar(&t.Context, "context", "", "name of a saved context to use: see 'firebreak context'")
	f.StringVar(&t.Dev, "dev", "",
		"directory of a dev fleet (default $FIREBREAK_DEV, else firebreak/dev in $XDG_STATE_HOME)")
}

// withOutputFlag adds the flags that choose the output format.
func (e *env) withOutputFlag(c *cobra.Command) *cobra.Command {
	cmdflag.Output(c, &e.format, formatTable, formatJSON, formatNDJSON)
	return c
}

// findFleet sets e.client, if the command has the flags to ask a process.
func (e *env) findFleet(c *cobra.Command) (err error) {
	if c.Flags().Lookup("dev") != nil {
		isStatus := c.Name() == "status" && c.Parent() == c.Root() // other commands need an operator's certificate
		e.target.Fallback = func() client.Settings { return ownProcess(installation.StateDir, isStatus) }
		e.target.CheckCert = join.CheckNoCopy
		e.client, err = client.New(e.target)
	}
	return err
}
