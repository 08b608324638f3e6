package watchbundle

import (
	"math"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// The tags of the repeated fields of a machine.
const (
	servicesTag  = 6<<3 | bytesType
	addressesTag = 7<<3 | bytesType
	whyNotTag    = 25<<3 | bytesType
)

// MachineDecoder decodes machines into memory that it reuses. The zero value is ready. Not safe for
// concurrent use.
type MachineDecoder struct {
	machine regionv1.Machine
}

// Decode returns a machine that is valid until the next call. Its strings share the memory of encoded, and
// may be kept. It returns nil unless encoded is exactly what package proto writes for that machine, so two
// encodings that it accepts are equal if their machines are.
func (d *MachineDecoder) Decode(encoded string) *regionv1.Machine {
	m := &d.machine
	*m = regionv1.Machine{Services: m.Services[:0], Addresses: m.Addresses[:0], WhyNot: m.WhyNot[:0]}
	f := fields[string]{all: encoded}
	for last := uint64(0); f.more(); {
		last = f.tagAfter(last)
		readMachineField(&f, last, m)
		if last == servicesTag || last == addressesTag || last == whyNotTag {
			last-- // it may come again
		}
	}
	if f.unusual {
		return nil
	}
	return m
}

func readMachineField(f *fields[string], tag uint64, m *regionv1.Machine) {
	switch tag {
	case 1<<3 | bytesType:
		m.Worker = text(f)
	case 2<<3 | bytesType:
		m.Id = text(f)
	case 3<<3 | bytesType:
		m.App = text(f)
	case 4<<3 | varintType:
		m.State = regionv1.MachineState(f.number(math.MaxInt32))
	case 5<<3 | varintType:
		m.Why = regionv1.EndWhy(f.number(math.MaxInt32))
	case servicesTag:
		readService(f, addService(m))
	case addressesTag:
		m.Addresses = append(m.Addresses, text(f))
	case 8<<3 | bytesType:
		m.Image = text(f)
	case 9<<3 | bytesType:
		m.Resources = text(f)
	case 10<<3 | bytesType:
		m.Metadata = text(f)
	case 11<<3 | varintType:
		m.Epoch = f.number(math.MaxUint64)
	case 13<<3 | bytesType:
		m.MovedTo = text(f)
	case 14<<3 | varintType:
		m.Health = regionv1.HealthStatus(f.number(math.MaxInt32))
	case 15<<3 | varintType:
		m.HealthSinceUnixMs = int64(f.number(math.MaxUint64))
	default:
		readDerivedField(f, tag, m)
	}
}

func readDerivedField(f *fields[string], tag uint64, m *regionv1.Machine) {
	switch tag {
	case 20<<3 | varintType:
		m.Current = f.flag()
	case 21<<3 | varintType:
		m.Routable = f.flag()
	case 22<<3 | varintType:
		m.Suspect = f.flag()
	case 23<<3 | varintType:
		m.Contested = f.flag()
	case 24<<3 | varintType:
		m.Unconfirmed = f.flag()
	case whyNotTag:
		m.WhyNot = append(m.WhyNot, text(f))
	case 26<<3 | varintType:
		m.Draining = f.flag()
	case 27<<3 | varintType:
		m.Restarting = f.flag()
	case 28<<3 | bytesType:
		m.DisplacedBy = text(f)
	case 29<<3 | varintType:
		m.Expired = f.flag()
	case 30<<3 | varintType:
		m.Unwritable = f.flag()
	default:
		f.giveUp()
	}
}

// addService appends an empty service. It reuses one of an earlier machine if it can.
func addService(m *regionv1.Machine) *regionv1.Service {
	n := len(m.Services)
	if n < cap(m.Services) && m.Services[:n+1][n] != nil {
		m.Services = m.Services[:n+1]
		*m.Services[n] = regionv1.Service{}
	} else {
		m.Services = append(m.Services, &regionv1.Service{})
	}
	return m.Services[n]
}

func readService(outer *fields[string], s *regionv1.Service) {
	f := fields[string]{all: outer.bytes()}
	for last := uint64(0); f.more(); {
		last = f.tagAfter(last)
		switch last {
		case 1<<3 | bytesType:
			s.Name = text(&f)
		case 2<<3 | varintType:
			s.Port = uint32(f.number(math.MaxUint32))
		case 3<<3 | bytesType:
			s.Protocol = text(&f)
		default:
			f.giveUp()
		}
	}
	if f.unusual {
		outer.giveUp()
	}
}
