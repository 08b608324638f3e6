package watchbundle

import (
	"unicode/utf8"
	"unsafe"

	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// The tags of a router's message about a machine.
const (
	appTag            = 1<<3 | bytesType
	regionTag         = 2<<3 | bytesType
	machineTag        = 3<<3 | bytesType
	onTrialTag        = 15<<3 | varintType
	workerPositionTag = 22<<3 | bytesType
)

// RouterReader reads the bundles of a router. The zero value is ready. Not safe for concurrent use.
type RouterReader struct {
	msg         routerv1.WatchResponse
	event       routerv1.WatchResponse_Machine
	position    clusterv1.Point
	machines    MachineDecoder
	app, region string // of the last machine
}

// Each calls fn with each message of a bundle, or with msg if that is no bundle. It stops at a malformed one.
//
// The message of a machine is valid only during the call, but its app and region may be kept. The
// machine's strings share the memory of the bundle, which must not change. Any other message may be kept.
func (r *RouterReader) Each(msg *routerv1.WatchResponse, fn func(*routerv1.WatchResponse)) error {
	bundle := msg.GetBundle()
	if bundle == nil {
		fn(msg)
		return nil
	}
	return eachEntry(bundle, func(entry []byte) error {
		next := &r.msg
		if !r.readMachine(entry) {
			next = &routerv1.WatchResponse{}
			if err := unmarshal(entry, next); err != nil {
				return err
			}
		}
		fn(next)
		return nil
	})
}

// readMachine decodes the usual message of a machine into r.msg. It returns false for any other message.
func (r *RouterReader) readMachine(entry []byte) bool {
	r.msg = routerv1.WatchResponse{Event: &r.event}
	r.position = clusterv1.Point{}
	var encoded string
	f := fields[[]byte]{all: entry}
	for f.more() {
		switch f.varint() {
		case appTag:
			r.msg.App = readName(&f, &r.app)
		case regionTag:
			r.msg.Region = readName(&f, &r.region)
		case machineTag:
			machine := onlyMachine(&f, encoded)
			encoded = unsafe.String(unsafe.SliceData(machine), len(machine))
		case onTrialTag:
			r.msg.OnTrial = f.flag()
		case workerPositionTag:
			readPoint(&f, &r.position)
			r.msg.WorkerPosition = &r.position
		default:
			f.giveUp()
		}
	}
	if f.unusual || encoded == "" {
		return false
	}
	r.event.Machine = r.machines.Decode(encoded)
	return r.event.Machine != nil
}

// readName reads a string, and copies it only if it differs from last.
func readName(f *fields[[]byte], last *string) string {
	name := f.bytes()
	switch {
	case string(name) == *last:
	case utf8.Valid(name):
		*last = string(name)
	default:
		f.giveUp()
	}
	return *last
}
