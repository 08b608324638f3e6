package watchbundle

import (
	"bytes"
	"math"

	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// RegionReader reads the bundles of a region node. The zero value is ready. Not safe for concurrent use.
type RegionReader struct {
	// Keep lets the caller keep the machines that it gets.
	Keep bool

	msg      regionv1.WatchResponse
	event    regionv1.WatchResponse_Machine
	position clusterv1.Point
	machines MachineDecoder
}

// Each calls fn with each message of a bundle, or with msg if that is no bundle. It stops at the first error.
//
// If encoded is not empty, it is the message's machine as MachineDecoder accepts it. The message is then valid
// only during the call, but its strings and bytes may be kept. Any other message may be kept.
func (r *RegionReader) Each(msg *regionv1.WatchResponse, fn func(msg *regionv1.WatchResponse, encoded string) error) error {
	bundle := msg.GetBundle()
	if bundle == nil {
		return fn(msg, "")
	}
	return eachEntry(bundle, func(entry []byte) error {
		if encoded := r.readMachine(entry); encoded != "" {
			return fn(&r.msg, encoded)
		}
		other := &regionv1.WatchResponse{}
		if err := unmarshal(entry, other); err != nil {
			return err
		}
		return fn(other, "")
	})
}

// readMachine decodes the usual message of a machine into r.msg, and returns the machine's encoding. It
// returns "" for any other message.
func (r *RegionReader) readMachine(entry []byte) (encoded string) {
	r.msg = regionv1.WatchResponse{Event: &r.event}
	r.position = clusterv1.Point{}
	f := fields[[]byte]{all: entry}
	for f.more() {
		switch f.varint() {
		case 1<<3 | varintType:
			r.msg.Interest = f.number(math.MaxUint64)
		case 2<<3 | bytesType:
			r.msg.Position = bytes.Clone(f.bytes())
		case 5<<3 | bytesType:
			encoded = string(onlyMachine(&f, encoded))
		case 15<<3 | bytesType:
			readPoint(&f, &r.position)
			r.msg.WorkerPosition = &r.position
		default:
			f.giveUp()
		}
	}
	if f.unusual || encoded == "" {
		return ""
	}
	decoder := &r.machines
	if r.Keep {
		decoder = &MachineDecoder{}
	}
	r.event.Machine = decoder.Decode(encoded)
	if r.event.Machine == nil {
		return ""
	}
	return encoded
}

// onlyMachine reads the machine of a message. It gives up on a second one, which package proto would merge.
func onlyMachine(f *fields[[]byte], earlier string) []byte {
	if earlier != "" {
		f.giveUp()
	}
	return f.bytes()
}
