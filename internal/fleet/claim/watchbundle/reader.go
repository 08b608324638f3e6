package watchbundle

import (
	"errors"
	"fmt"
	"math"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

// eachEntry calls fn with each encoded message of a bundle, up to the first error. It skips fields
// that a later release may add.
//
// It enforces MaxBytes, because a caller may hold a lock for a whole bundle.
func eachEntry(bundle []byte, fn func(entry []byte) error) error {
	if len(bundle) > MaxBytes {
		if _, _, size := protowire.ConsumeField(bundle); size != len(bundle) {
			return fmt.Errorf("a bundle of %d bytes is not a single message, so its limit is %d bytes", len(bundle), MaxBytes)
		}
	}
	for len(bundle) > 0 {
		number, kind, size := protowire.ConsumeTag(bundle)
		isEntry := protowire.EncodeTag(number, kind) == entryTag
		var entry []byte
		if size >= 0 {
			bundle = bundle[size:]
			if isEntry {
				entry, size = protowire.ConsumeBytes(bundle)
			} else {
				size = protowire.ConsumeFieldValue(number, kind, bundle)
			}
		}
		if size < 0 {
			return fmt.Errorf("a bundle of messages is malformed: %w", protowire.ParseError(size))
		}
		bundle = bundle[size:]
		if !isEntry {
			continue
		}
		if err := fn(entry); err != nil {
			return err
		}
	}
	return nil
}

type response interface {
	proto.Message
	GetBundle() []byte
}

// unmarshal decodes any message of a bundle.
func unmarshal(entry []byte, msg response) error {
	if err := proto.Unmarshal(entry, msg); err != nil {
		return fmt.Errorf("a message in a bundle is malformed: %w", err)
	}
	if msg.GetBundle() != nil {
		return errors.New("a bundle of messages contains another bundle")
	}
	return nil
}

// The tags of a worker's position.
const (
	bootTag    = 2<<3 | varintType
	versionTag = 4<<3 | varintType
)

// readPoint adds the fields of a worker's position to p.
func readPoint(outer *fields[[]byte], p *clusterv1.Point) {
	f := fields[[]byte]{all: outer.bytes()}
	for f.more() {
		switch f.varint() {
		case bootTag:
			p.Boot = f.number(math.MaxUint64)
		case versionTag:
			p.Version = f.number(math.MaxUint64)
		default:
			f.giveUp()
		}
	}
	if f.unusual {
		outer.giveUp()
	}
}
