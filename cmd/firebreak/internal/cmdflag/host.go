package cmdflag

import "github.com/spf13/cobra"

// TokenVariable is the environment variable with the token of a host that joins.
const TokenVariable = "FIREBREAK_TOKEN"

// Host has the flags that describe a host that joins a fleet.
type Host struct{ Name, Address, Locality, Dir string }

// Add adds the flags to a command. dirUsage is the help of --dir.
func (h *Host) Add(c *cobra.Command, dirUsage string) {
	f := c.Flags()
	f.StringVar(&h.Name, "name", "", "name of this host in the fleet (default: its hostname)")
	f.StringVar(&h.Address, "address", "",
		"IP address, DNS name or interface (such as wg0) at which other hosts reach this one (default: detected from its routes)")
	f.StringVar(&h.Locality, "locality", "", "label shared by regions that are near each other")
	f.StringVar(&h.Dir, "dir", "", dirUsage)
}

// CertificateOnly adds the flag with which a Go proxy joins.
func CertificateOnly(c *cobra.Command, value *bool) {
	c.Flags().BoolVar(value, "certificate-only", false, "join as an edge that only renews the certificate of a Go proxy")
}

// Given adds the flags for further addresses of global nodes and seeds.
func Given(c *cobra.Command, globals, seeds *[]string) {
	f := c.Flags()
	f.StringSliceVar(globals, "global", nil,
		"`HOST:PORT` of a global node, to try before those of the token, and whenever no known one answers")
	f.StringSliceVar(seeds, "seed", nil,
		"`HOST:PORT` (UDP) at which this node also looks for peers; a DNS name may have several addresses")
}
