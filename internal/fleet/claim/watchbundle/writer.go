// Package watchbundle puts many messages of a watch into one gRPC message, a bundle, and takes them out
// again. It serves the watches of region nodes and of routers.
//
// A bundle is an encoded WatchBundle. It means exactly what its messages mean one after the other. A server
// sends bundles only if the client's hello asks for them, and never waits to fill one: it bundles the
// messages that it has ready. A bundle contains no bundle, and has at most MaxBytes or a single message.
//
// Most messages of a large watch are machines. This package encodes those by hand, and decodes them into
// memory that it reuses. It leaves every other message, and every unusual encoding, to package proto.
package watchbundle

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// MaxBytes limits a bundle of several messages.
const MaxBytes = 32 << 10

// entryOverhead is the most that a message's tag and length take in a bundle.
const entryOverhead = 4

// Writer bundles the messages of one stream. It holds no memory after Flush. Not safe for concurrent use.
type Writer[M proto.Message] struct {
	send func(M) error
	wrap func(bundle []byte) M

	hasFirst bool // a single message waits, and is not encoded yet
	first    M
	size     int    // of first; zero without hasFirst
	encoded  []byte // the messages that wait otherwise
}

// NewRegionWriter returns a writer for the watch of a region node.
func NewRegionWriter(send func(*regionv1.WatchResponse) error) *Writer[*regionv1.WatchResponse] {
	return &Writer[*regionv1.WatchResponse]{send: send, wrap: func(bundle []byte) *regionv1.WatchResponse {
		return &regionv1.WatchResponse{Event: &regionv1.WatchResponse_Bundle{Bundle: bundle}}
	}}
}

// NewRouterWriter returns a writer for the watch of a router.
func NewRouterWriter(send func(*routerv1.WatchResponse) error) *Writer[*routerv1.WatchResponse] {
	return &Writer[*routerv1.WatchResponse]{send: send, wrap: func(bundle []byte) *routerv1.WatchResponse {
		return &routerv1.WatchResponse{Event: &routerv1.WatchResponse_Bundle{Bundle: bundle}}
	}}
}

// Add queues a message, which must not change afterwards. It sends the earlier ones if the bundle is full.
func (w *Writer[M]) Add(msg M) error {
	size := proto.Size(msg)
	if err := w.makeRoom(size); err != nil {
		return err
	}
	if len(w.encoded) == 0 {
		w.hasFirst = true
		w.first = msg
		w.size = size
		return nil
	}
	return w.encode(msg, size)
}

// AddEncoded is Add for a message that the caller has encoded. That always goes into a bundle.
func (w *Writer[M]) AddEncoded(msg []byte) error {
	if err := w.makeRoom(len(msg)); err != nil {
		return err
	}
	w.appendHeader(len(msg))
	w.encoded = append(w.encoded, msg...)
	return nil
}

// makeRoom sends the messages that wait if another one does not fit. Otherwise it encodes the first.
func (w *Writer[M]) makeRoom(size int) error {
	if len(w.encoded)+w.size+size+2*entryOverhead > MaxBytes {
		return w.Flush()
	}
	if !w.hasFirst {
		return nil
	}
	size = w.size
	w.hasFirst = false
	w.size = 0
	return w.encode(w.first, size)
}

// SmallBytes is enough for a bundle with a change or two. Most larger ones are full.
const SmallBytes = 1 << 10

func (w *Writer[M]) appendHeader(size int) {
	if need := len(w.encoded) + entryOverhead + size; need > cap(w.encoded) {
		room := SmallBytes
		if need > SmallBytes {
			room = MaxBytes
		}
		w.encoded = append(make([]byte, 0, room), w.encoded...)
	}
	w.encoded = protowire.AppendVarint(append(w.encoded, entryTag), uint64(size))
}

// encode appends a message whose size Add has computed.
func (w *Writer[M]) encode(msg M, size int) (err error) {
	w.appendHeader(size)
	w.encoded, err = proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(w.encoded, msg)
	if err != nil {
		return fmt.Errorf("bundle a message: %w", err)
	}
	return nil
}

// Flush sends the messages that wait. A single one is sent as it is.
func (w *Writer[M]) Flush() error {
	was := *w
	*w = Writer[M]{send: w.send, wrap: w.wrap}
	switch {
	case was.hasFirst:
		return w.send(was.first)
	case len(was.encoded) == 0:
		return nil
	}
	return w.send(w.wrap(was.encoded))
}
