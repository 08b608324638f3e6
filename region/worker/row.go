package worker

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/jsoncolumn"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/machines/recheck"
	"github.com/firebreak-dev/firebreak/region/worker/check"
)

const (
	starting = regionv1.MachineState_MACHINE_STATE_STARTING
	started  = regionv1.MachineState_MACHINE_STATE_STARTED
	stopping = regionv1.MachineState_MACHINE_STATE_STOPPING
	ended    = regionv1.MachineState_MACHINE_STATE_ENDED
	failing  = regionv1.HealthStatus_HEALTH_STATUS_FAILING
)

const maxInstance = 16 // bytes

// A check's result and its output are each cut to maxResult bytes. Together they take at most
// resultRoom bytes of metadata, even if each character must be escaped.
const (
	maxResult  = 200
	resultRoom = 4*maxResult + 64
)

// The numbers of check.Status are those of regionv1.HealthStatus.
func healthOf(s check.Status) regionv1.HealthStatus { return regionv1.HealthStatus(s) }
func statusOf(h regionv1.HealthStatus) check.Status { return check.Status(h) }

// asPublished returns a row that the node has sent as a daemon would write it. A drain, and a share that
// the node keeps, are the node's own business.
func asPublished(m *regionv1.Machine) *regionv1.Machine {
	row := writable(m)
	if trait.ForTraffic(row.Metadata).HasKept() {
		row.Metadata, _ = trait.Edit(row.Metadata, (*trait.Traits).DropKept) // it has valid traits
	}
	return row
}

// writable returns a copy of a row with only the fields that a daemon writes.
func writable(m *regionv1.Machine) *regionv1.Machine {
	return &regionv1.Machine{
		Id: m.Id, App: m.App, State: m.State, Health: m.Health, Services: m.Services, Addresses: m.Addresses,
		Image: m.Image, Resources: m.Resources, Metadata: m.Metadata,
	}
}

// sameRow reports whether the node's row, which may be nil, has the writable fields of want. It is many
// times faster than proto.Equal.
func sameRow(want, row *regionv1.Machine) bool {
	return row != nil && want.Id == row.Id && want.App == row.App && want.State == row.State && want.Health == row.Health &&
		want.Image == row.Image && want.Resources == row.Resources && want.Metadata == row.Metadata && sameSockets(want, row) &&
		slices.EqualFunc(want.Services, row.Services, func(x, y *regionv1.Service) bool { return x.Name == y.Name })
}

func sameSockets(a, b *regionv1.Machine) bool {
	return slices.Equal(a.Addresses, b.Addresses) && slices.EqualFunc(a.Services, b.Services,
		func(x, y *regionv1.Service) bool { return x.Port == y.Port && x.Protocol == y.Protocol })
}

// plainRow validates a machine. It returns its row without state, health and traits, and the
// target of its check.
func (at place) plainRow(s *sourceState, id string, m *Machine) (*regionv1.Machine, netip.AddrPort, error) {
	row := &regionv1.Machine{
		Id: id, App: m.App, Image: m.Image,
		Resources: jsoncolumn.Decode(m.Resources), Metadata: jsoncolumn.Decode(m.Metadata), // as the node will show them
	}
	var err error
	row.Addresses, err = at.addresses(s, m)
	errs := []error{fleet.MachineID(id).Check(), checkApp(m.App), checkServiceNames(m.Services), err, checkText(s, m)}
	if s.Shared && at.worker == trait.SharedWorker {
		errs = append(errs, fmt.Errorf("a replica cannot have the name %q: join with another name", at.worker))
	}
	for _, service := range m.Services {
		errs = append(errs, fleet.CheckPort(int64(service.Port)))
		row.Services = append(row.Services,
			&regionv1.Service{Name: service.Name, Port: uint32(service.Port), Protocol: service.Protocol})
	}
	if err := cmp.Or(errs...); err != nil || m.Check == (check.Check{}) {
		return row, netip.AddrPort{}, err
	}
	if m.State == Asleep { // it may have no address until it wakes
		return row, netip.AddrPort{}, m.Check.Validate()
	}
	target, ok := recheck.SocketOf(row, m.Check.Service, false)
	if !ok && m.Check.Kind == check.Command {
		target, _ = recheck.SocketOf(row, m.Check.Service, true)
	}
	if !ok && m.Check.Kind != check.Command {
		service := strings.TrimSpace("TCP service " + m.Check.Service)
		return nil, target, fmt.Errorf("its check has nothing to connect to: the machine needs both an address and a %s", service)
	}
	return row, target, m.Check.Validate()
}

var errNoHostAddress = errors.New("this host's IP address is unknown, because its node advertises a host name: " +
	"set the key 'address' in worker.toml")

// addresses returns the addresses of a machine as the node stores them.
func (at place) addresses(s *sourceState, m *Machine) (out []string, err error) {
	given := m.Addresses
	if s.Local && len(given) == 0 {
		if at.address == "" {
			return nil, errNoHostAddress
		}
		given = []string{at.address}
	}
	for _, text := range given {
		a, err := fleet.CheckAddress(text)
		if err != nil {
			return nil, err
		}
		if !s.Local || !isLoopback(a) || isLoopback(at.address) {
			out = append(out, a)
		}
	}
	if len(out) == 0 && len(given) > 0 {
		return nil, fmt.Errorf("other hosts cannot reach its address %s: publish its port on %s, or make the machine listen on that address",
			given[0], cmp.Or(at.address, "an address of this host"))
	}
	return out, nil
}

func isLoopback(address string) bool {
	a, _ := netip.ParseAddr(address)
	return a.IsLoopback()
}

// checkText validates the traits and the free text of a machine. One invalid string would keep
// gRPC from sending a whole batch.
func checkText(s *sourceState, m *Machine) error {
	texts := []string{m.Origin, m.Image, m.Resources, m.Metadata}
	for _, service := range m.Services {
		texts = append(texts, service.Name, service.Protocol)
	}
	if i := slices.IndexFunc(texts, func(t string) bool { return !utf8.ValidString(t) }); i >= 0 {
		return fmt.Errorf("the text %.80q is not valid UTF-8", texts[i])
	}
	if err := cmp.Or(jsoncolumn.Check("metadata", m.Metadata), jsoncolumn.Check("resources", m.Resources)); err != nil {
		return err
	}
	metadata, err := trait.Set(m.Metadata, givenTraits(s, m))
	if limit := fleet.MaxMetadata - resultRoom; len(metadata) > limit {
		return fmt.Errorf("metadata and tags of %d bytes are over the limit of %d", len(metadata), limit)
	}
	return err
}

// givenTraits returns the traits that the user of a source has chosen.
func givenTraits(s *sourceState, m *Machine) trait.Traits {
	t := trait.Traits{Weight: m.Weight, Tags: m.Tags, HomeOnly: m.HomeOnly, Source: s.Name, Name: m.Origin}
	t.Release = trait.ReleaseOf(m.Release, "")
	if m.Share != 0 {
		t.Share = new(m.Share)
	}
	return t
}

// traits returns the traits that follow from the description of a machine, apart from its routes.
func (at place) traits(s *sourceState, m *Machine) trait.Traits {
	t := givenTraits(s, m)
	t.Instance = cut(strings.ToValidUTF8(m.Instance, ""), maxInstance)
	if m.NoLastResort {
		t.LastResort = new(false)
	}
	t.Unready = m.Unready
	t.Verify = s.Verify
	t.Shared = s.Shared
	t.Fixed = m.Fixed
	if t.EndsWithBoot() {
		t.Boot = at.boot
	}
	if s.Verify && m.Health != Failing { // without the source, a check that passes would overrule it
		t.Check = recheck.Encode(m.Check)
	}
	return t
}

// shorten returns text as one line of at most maxResult bytes.
func shorten(text string) string { return printable.Clip(text, maxResult) }
