package watchbundle

import (
	"encoding/binary"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// AppendMachine appends what package proto writes for a machine that has no unknown fields, in a fraction
// of the time. It fails if a text is not UTF-8.
func AppendMachine(b []byte, m *regionv1.Machine) ([]byte, error) {
	e := encoder{out: b}
	e.text(1, m.GetWorker())
	e.text(2, m.GetId())
	e.text(3, m.GetApp())
	e.number(4, uint64(m.GetState()))
	e.number(5, uint64(m.GetWhy()))
	for _, s := range m.GetServices() {
		e.service(s)
	}
	for _, address := range m.GetAddresses() {
		e.item(7, address)
	}
	e.text(8, m.GetImage())
	e.text(9, m.GetResources())
	e.text(10, m.GetMetadata())
	e.number(11, m.GetEpoch())
	e.text(13, m.GetMovedTo())
	e.number(14, uint64(m.GetHealth()))
	e.number(15, uint64(m.GetHealthSinceUnixMs()))
	e.flag(20, m.GetCurrent())
	e.flag(21, m.GetRoutable())
	e.flag(22, m.GetSuspect())
	e.flag(23, m.GetContested())
	e.flag(24, m.GetUnconfirmed())
	for _, why := range m.GetWhyNot() {
		e.item(25, why)
	}
	e.flag(26, m.GetDraining())
	e.flag(27, m.GetRestarting())
	e.text(28, m.GetDisplacedBy())
	e.flag(29, m.GetExpired())
	e.flag(30, m.GetUnwritable())
	if e.invalid {
		return proto.MarshalOptions{}.MarshalAppend(b, m) // for its error
	}
	return e.out, nil
}

// AppendRegionMachine appends a node's message about a machine that is encoded already, for Writer.AddEncoded.
func AppendRegionMachine(b []byte, interest uint64, machine []byte, workerPosition claim.Position) []byte {
	e := encoder{out: b}
	e.number(1, interest)
	e.out = protowire.AppendBytes(append(e.out, 5<<3|bytesType), machine)
	e.position(15, workerPosition)
	return e.out
}

// RouterMachine is a router's message about a machine that is encoded already.
type RouterMachine struct {
	App, Region    string
	Machine        string
	WorkerPosition claim.Position
	OnTrial        bool
}

// Append appends the encoding of that message, for Writer.AddEncoded.
func (m *RouterMachine) Append(b []byte) []byte {
	b = protowire.AppendString(append(b, appTag), m.App)
	b = protowire.AppendString(append(b, regionTag), m.Region)
	b = protowire.AppendString(append(b, machineTag), m.Machine)
	e := encoder{out: b}
	e.flag(15, m.OnTrial)
	e.position(22, m.WorkerPosition)
	return e.out
}

// encoder appends fields. It leaves out those that have their zero value.
type encoder struct {
	out     []byte
	invalid bool // a text was not UTF-8
}

func (e *encoder) varint(n uint64) { e.out = binary.AppendUvarint(e.out, n) }

func (e *encoder) number(field, n uint64) {
	if n != 0 {
		e.varint(field<<3 | varintType)
		e.varint(n)
	}
}

func (e *encoder) flag(field uint64, set bool) {
	if set {
		e.number(field, 1)
	}
}

func (e *encoder) text(field uint64, s string) {
	if s != "" {
		e.item(field, s)
	}
}

// item appends a text of a list, also an empty one.
func (e *encoder) item(field uint64, s string) {
	e.invalid = e.invalid || !utf8.ValidString(s)
	e.varint(field<<3 | bytesType)
	e.varint(uint64(len(s)))
	e.out = append(e.out, s...)
}

func (e *encoder) service(s *regionv1.Service) {
	e.varint(servicesTag)
	e.varint(textSize(s.GetName()) + numberSize(uint64(s.GetPort())) + textSize(s.GetProtocol()))
	e.text(1, s.GetName())
	e.number(2, uint64(s.GetPort()))
	e.text(3, s.GetProtocol())
}

func (e *encoder) position(field uint64, p claim.Position) {
	if p.IsKnown() {
		e.varint(field<<3 | bytesType)
		e.varint(numberSize(p.Boot) + numberSize(p.Sequence))
		e.number(bootTag>>3, p.Boot)
		e.number(versionTag>>3, p.Sequence)
	}
}

// numberSize returns the bytes of a field whose tag takes one.
func numberSize(n uint64) uint64 {
	if n == 0 {
		return 0
	}
	return 1 + uint64(protowire.SizeVarint(n))
}

func textSize(s string) uint64 { return numberSize(uint64(len(s))) + uint64(len(s)) }
