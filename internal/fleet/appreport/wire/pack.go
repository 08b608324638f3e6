package wire

import (
	"fmt"
	"sync"

	"github.com/klauspost/compress/zstd"
	"google.golang.org/protobuf/proto"

	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

// maxUnpacked limits packed entries after decompression, in bytes.
const maxUnpacked = 1 << 20

// Both are safe for concurrent use. Their constructors fail only for invalid options.
var (
	packer = sync.OnceValue(func() *zstd.Encoder {
		e, _ := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(64<<10))
		return e
	})
	unpacker = sync.OnceValue(func() *zstd.Decoder {
		d, _ := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxUnpacked))
		return d
	})
)

// PackEntries compresses entries of the directory. Those of one region have most of their bytes in
// common. A thousand entries with a presence record are within the limit of UnpackEntries.
func PackEntries(entries []*globalv1.DirectoryEntry) ([]byte, error) {
	plain, err := proto.Marshal(&globalv1.DirectoryEntries{Entries: entries})
	if err != nil {
		return nil, fmt.Errorf("pack entries: %w", err)
	}
	return packer().EncodeAll(plain, nil), nil
}

// UnpackEntries reverses PackEntries. It refuses entries of more than 1 MiB.
func UnpackEntries(packed []byte) ([]*globalv1.DirectoryEntry, error) {
	var m globalv1.DirectoryEntries
	plain, err := unpacker().DecodeAll(packed, nil)
	if err == nil {
		err = proto.Unmarshal(plain, &m)
	}
	if err != nil {
		return nil, fmt.Errorf("unpack entries: %w", err)
	}
	return m.GetEntries(), nil
}
