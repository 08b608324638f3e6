// Package fleet defines the product's names (regions, workers, apps, machines) and their limits.
//
// Its subpackages hold the rules that several tiers or commands must agree on. They do no I/O, and do
// not import the engine.
//
//	claim       which of the rows that workers published for one machine count
//	trait       the part of a machine's metadata that Firebreak uses, such as its weight and tags
//	evidence    whether a machine is still at its address
//	patience    the times that decide where traffic goes
//	endpoint    which machines of an app get traffic, and in which order
//	home        checks a proxy's home region, failover list and locality
//	route       which app a URL leads to
//	app         an app's health and history, and the list of all apps
//	appreport   what a region reports to the global nodes, and their brake on a mass removal of apps
//	coverage    how each region contributed to an answer
//	alarm       what is wrong with a fleet, and what an operator should do
//	certexpiry  whether a certificate needs attention
//	release     the release number, and which releases work together
//	jsoncolumn  keeps the JSON objects in the built-in tables readable for SQLite
//	instant     the time as pure cores receive it
package fleet

import (
	"fmt"
	"net/netip"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// Region names one regional cluster: at most 32 bytes of
// [a-z0-9]([a-z0-9-]*[a-z0-9])?, but not "global" or "router".
type Region string

// Worker names a host that runs machines; its region node has the same name.
// At most 63 bytes of the same alphabet.
type Worker string

// App names an application: at most 63 bytes of
// [a-z0-9]([a-z0-9_-]*[a-z0-9])?. No dots: DNS separates by them.
type App string

// AllApps stands for every app of the fleet. It is no valid name of an app.
const AllApps = "*"

// MachineID names a machine within its worker: 1 to 128 bytes of UTF-8
// without control characters.
type MachineID string

// The limits, in bytes.
const (
	MaxFleetName  = 32
	MaxRegionName = 32
	MaxNodeName   = 63
	MaxAppName    = 63
	MaxMachineID  = 128
	MaxDomain     = 100 // leaves room for machine, region and app in a name of DNS
	MaxMetadata   = 16 << 10
)

// MaxPatience is the longest time that a proxy may ask routers to wait for its check of a change.
const MaxPatience = 5 * time.Second

// CheckFleet returns an error if s is not a valid fleet name.
func CheckFleet(s string) error { return checkName("fleet", s, MaxFleetName, "-") }

// CheckLocality returns an error if s is not a valid locality name.
func CheckLocality(s string) error { return checkName("locality", s, MaxRegionName, "-") }

// CheckDomain returns an error if an edge cannot serve the names of apps below the DNS domain
// s. Letter case and a dot at the end do not matter.
func CheckDomain(s string) error {
	if len(s) > MaxDomain {
		return fmt.Errorf("domain of %d bytes is over the limit of %d", len(s), MaxDomain)
	}
	for label := range strings.SplitSeq(strings.TrimSuffix(s, "."), ".") {
		if checkName("", strings.ToLower(label), MaxNodeName, "-") != nil || strings.ContainsFunc(label, func(r rune) bool { return r > unicode.MaxASCII }) {
			return fmt.Errorf("%q: want a domain name such as firebreak.internal, made of letters, digits and inner hyphens", s)
		}
	}
	return nil
}

// Check returns an error if r is not a valid region name.
func (r Region) Check() error {
	if r == "global" || r == "router" {
		return fmt.Errorf("region %q: the name is reserved", string(r))
	}
	return checkName("region", string(r), MaxRegionName, "-")
}

// Check returns an error if w is not a valid worker or node name.
func (w Worker) Check() error { return checkName("node", string(w), MaxNodeName, "-") }

// Check returns an error if a is not a valid app name.
func (a App) Check() error { return checkName("app", string(a), MaxAppName, "-_") }

// Check returns an error if id is not a valid machine id.
func (id MachineID) Check() error {
	switch {
	case id == "":
		return fmt.Errorf("machine id is empty")
	case len(id) > MaxMachineID:
		return fmt.Errorf("machine id of %d bytes is over the limit of %d", len(id), MaxMachineID)
	case !utf8.ValidString(string(id)):
		return fmt.Errorf("machine id %q is not valid UTF-8", string(id))
	case strings.ContainsFunc(string(id), unicode.IsControl):
		return fmt.Errorf("machine id %q contains a control character", string(id))
	}
	return nil
}

func checkName(what, s string, limit int, inner string) error {
	if s == "" {
		return fmt.Errorf("%s name is empty", what)
	}
	if len(s) > limit {
		return fmt.Errorf("%s name %q of %d bytes is over the limit of %d", what, s, len(s), limit)
	}
	for i := range len(s) {
		c := s[i]
		if c >= 'a' && c <= 'z' || c >= '0' && c <= '9' {
			continue
		}
		if strings.IndexByte(inner, c) >= 0 && i > 0 && i < len(s)-1 {
			continue
		}
		return fmt.Errorf("%s name %q: want lower-case letters and digits, with %q allowed, but not at the start or end", what, s, inner)
	}
	return nil
}

var broadcast = netip.AddrFrom4([4]byte{255, 255, 255, 255})

// CheckAddress returns the canonical form of the IP address s (v4-mapped addresses as
// IPv4), or an error if traffic cannot be routed to it: host names, addresses with a zone,
// and unspecified, multicast and broadcast addresses.
func CheckAddress(s string) (string, error) {
	a, err := netip.ParseAddr(s)
	switch {
	case err != nil:
		return "", fmt.Errorf("address %q is not an IP address (host names are not resolved)", s)
	case a.Zone() != "":
		return "", fmt.Errorf("address %q must not have an IPv6 zone", s)
	}
	isCanonical := a.Is4() // package netip accepts one form of such an address
	a = a.Unmap()
	if a.IsUnspecified() || a.IsMulticast() || a == broadcast {
		return "", fmt.Errorf("address %q cannot receive traffic", s)
	}
	if isCanonical {
		return s, nil
	}
	return a.String(), nil
}

// CheckPort returns an error if p is not a port number.
func CheckPort(p int64) error {
	if p < 1 || p > 65535 {
		return fmt.Errorf("port %d is not in 1..65535", p)
	}
	return nil
}
