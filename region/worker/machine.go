package worker

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/region/worker/check"
)

// Machine is something that runs on this host, as its source describes it. The daemon keeps its
// slices, so the source must not change them afterwards.
type Machine struct {
	ID        string   // unique in the fleet, or only on this host if its source is Local
	App       string   // up to 63 of a-z, 0-9, "-" and "_", with a letter or digit at both ends
	Addresses []string // IP addresses; if its source is Local, none means the host's
	Services  []Service
	Image     string
	Metadata  string // a JSON object, or empty
	Resources string // a JSON object, or empty
	Weight    *int   // share of the app's traffic, up to 65535; nil means 1, and 0 no new traffic
	Tags      []string
	HomeOnly  bool // only proxies whose home is this region use the machine
	State     State

	// Release names the version that the machine runs, so that errors can be traced to it. Empty means
	// Image. Every proxy and operator sees it. Of a text over 64 bytes, only the end is kept.
	Release string

	// Share is the percentage of its region's traffic that the machine gets at most, from 0.001 to 100. Zero
	// means no limit. A share that 'firebreak machine share' has set overrides it.
	Share float64

	// Origin has the parts from which the source has joined App, if other parts could give the same
	// name: "a-b/c" for "a-b-c". A new machine is left out while its app has another origin in the region.
	Origin string

	// Routes make a service of the app public. Each is HOST[/PATH][=SERVICE], such as "shop.example.com",
	// "*.example.com" or "example.com/api=grpc". The default service is "http", or the only TCP service.
	// The machine is published without an invalid route, and an alarm says why.
	Routes []string

	// NoLastResort keeps all traffic from the machine while it fails its check or terminates, even
	// if its app has no healthy machine.
	NoLastResort bool

	// Unready says that a failing machine with NoLastResort should work, so that its failure counts
	// towards a spill. Without it such a machine may be a standby, which fails by design.
	Unready bool

	// Fixed says that the machine keeps its address when this host boots, as one on another host does.
	// Any other machine loses its traffic when the host shuts down or has rebooted, until it is listed again.
	Fixed bool

	// EndsWithBoot has no effect: see Fixed.
	EndsWithBoot bool

	// Instance is a short text that changes when another machine replaces this one under the same id,
	// but not when it is restarted. A drain or a share ends when it changes. May be empty.
	Instance string

	// Boot is any text that changes when the machine is restarted under the same id. The machine
	// is then starting again until it is healthy. May be empty.
	Boot string

	// Check is run by the daemon. The source gives the three fields below. If there are both a
	// Check and a Health of Warning or Failing, the worse result counts.
	Check  check.Check
	Health Health
	Result string // why, in a few words that stay the same while the cause does
	Output string // what the check printed; it is logged with a new Result, and the row gets only its cause

	// AwaitedService names a TCP service of a machine that has no Check and no Health. The machine is
	// starting until a TCP check of that service has passed once. It is not checked after that.
	AwaitedService string

	// Err says why the source cannot describe this machine; only ID is needed then. The machine
	// is left out, and an alarm shows the error, which should name the remedy.
	Err error
	// Keep leaves a published machine as it is if this description has Err, or is invalid.
	Keep bool
	// KeepPrefix, with Err, stands for a part of the source that cannot be listed: the published
	// machines whose ids begin with it stay, as with Keep.
	KeepPrefix string
	// Ignored says which settings of the machine the source does not know. The machine is
	// published without them, and an alarm shows the text, which should name the remedy.
	Ignored string
	// RefusedRoutes is like Ignored, for the routes that the source has left out of Routes.
	RefusedRoutes string
	// Guess says which port the source has chosen for the service "http" among several, and how to
	// choose one. 'firebreak status' shows it as a warning, once for the app. It raises no alarm.
	Guess string
	// ReusedPort says that the source has picked a port which another app may have had. The machine is
	// published, and an alarm names the host.
	ReusedPort bool

	// OnIPv6, if set, is the description that counts on a host whose address is IPv6. It has the same ID.
	// A source sets it if a port has another number in each address family.
	OnIPv6 *Machine
}

// at returns the description that counts on a host with an IP address. If that is unknown, it prefers a valid one.
func (m *Machine) at(address string) *Machine {
	unknown := address == "" && m.Err != nil
	if m.OnIPv6 != nil && (unknown || strings.Contains(address, ":")) {
		return m.OnIPv6
	}
	return m
}

// ErrDisabled is the Err of a machine that its source leaves out on purpose. Unlike a machine that the
// list lacks, it always ends at once, and it raises no alarm. If Err wraps it, and the machine was
// published, the daemon reports that reason until the next list.
var ErrDisabled = errors.New("it is disabled")

// ErrNoMachines is the Err of an entry of a list that stands for an app of which nothing runs. It raises
// no alarm. 'firebreak explain' shows the Result of that entry, which should say why.
var ErrNoMachines = fmt.Errorf("%w, because its app has no machines", ErrDisabled)

// Service is a port of a machine.
type Service struct {
	Name     string // proxies use "http" unless they are told another; empty means "http"
	Port     int
	Protocol string // "tcp", "udp", or what proxies speak to it: "http", "h2c", "https"; empty means tcp
}

// State says whether a machine is meant to serve.
type State int

// The states. A started machine gets traffic, and a terminating one may.
const (
	Running     State = iota // starting until it is healthy for the first time, then started
	Starting                 // whatever its health
	Started                  // whatever its health
	Stopping                 // it must get no traffic
	Terminating              // it got its stop signal: it is stopping, but a last resort while it stays healthy
	Asleep                   // it does not run, and proxies may ask you to wake it; its Check does not run either
)

// stops reports whether a machine in this state is published as stopping.
func (s State) stops() bool { return s == Stopping || s == Terminating || s == Asleep }

// Health is the verdict of the checks that a source runs itself.
type Health int

// The verdicts.
const (
	Unchecked Health = iota // it has no checks, and counts as healthy
	Passing
	Warning
	Failing
	Pending // its checks have no result yet: a machine that has started keeps the health that it had
)

// equal reports whether two descriptions are the same, apart from Output, Err, Keep, KeepPrefix, Ignored,
// RefusedRoutes, Guess, ReusedPort and OnIPv6.
func (m *Machine) equal(o *Machine) bool {
	sameWeight := m.Weight == o.Weight || m.Weight != nil && o.Weight != nil && *m.Weight == *o.Weight
	return m.ID == o.ID && m.App == o.App && m.Origin == o.Origin && m.AwaitedService == o.AwaitedService &&
		slices.Equal(m.Addresses, o.Addresses) && slices.Equal(m.Services, o.Services) &&
		m.Image == o.Image && m.Release == o.Release && m.Share == o.Share && m.Metadata == o.Metadata && m.Resources == o.Resources &&
		sameWeight && slices.Equal(m.Tags, o.Tags) && m.HomeOnly == o.HomeOnly && m.State == o.State && m.Boot == o.Boot &&
		m.NoLastResort == o.NoLastResort && m.Unready == o.Unready && m.Fixed == o.Fixed && m.Instance == o.Instance &&
		slices.Equal(m.Routes, o.Routes) && m.Check == o.Check && m.Health == o.Health && m.Result == o.Result
}
