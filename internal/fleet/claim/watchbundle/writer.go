// Package watchbundle puts many messages of a watch into one gRPC message, a bundle, and takes them out
// again. It serves the watches of region nodes and of routers.
//
// A bundle is an encoded WatchBundle. It means exactly what its messages mean one after the other. A server
// sends bundles only if the client's hello asks for them, and never waits to fill one: it bundles the
// messages that it has ready. A bundle has at least two messages and at most MaxBytes, and contains no bundle.
//
// Most messages of a large watch are machines. The readers decode those by hand into memory that they
// reuse. They leave every other message, and every unusual encoding, to package proto.
package watchbundle

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// MaxBytes limits a bundle. A larger message is sent alone.
const MaxBytes = 32 << 10

// entryOverhead is the most that a message's tag and length take in a bundle.
const entryOverhead = 4

// Writer bundles the messages of one stream. It holds no memory after Flush. Not safe for concurrent use.
type Writer[M proto.Message] struct {
	send func(M) error
	wrap func(bundle []byte) M

	count   int    // of the messages that wait
	first   M      // the message that waits, while count is 1
	size    int    // of first
	encoded []byte // the messages that wait, once there are more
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
	if !w.hasRoom(size) {
		if err := w.Flush(); err != nil {
			return err
		}
	}
	if w.count == 0 {
		w.count = 1
		w.first = msg
		w.size = size
		return nil
	}
	if err := w.beginEntry(size); err != nil {
		return err
	}
	return w.encode(msg)
}

// AddEncoded is Add for a message that the caller has encoded. It returns false, and does nothing, if that
// message would be the first of a bundle. The caller then calls Add.
func (w *Writer[M]) AddEncoded(msg []byte) (added bool, err error) {
	if w.count == 0 || !w.hasRoom(len(msg)) {
		return false, nil
	}
	err = w.beginEntry(len(msg))
	w.encoded = append(w.encoded, msg...)
	return true, err
}

func (w *Writer[M]) hasRoom(size int) bool {
	used := len(w.encoded)
	if w.count == 1 {
		used = entryOverhead + w.size
	}
	return used+entryOverhead+size <= MaxBytes
}

// beginEntry appends the tag and length of a message that is not the first.
func (w *Writer[M]) beginEntry(size int) error {
	if w.count == 1 {
		w.appendHeader(w.size)
		if err := w.encode(w.first); err != nil {
			return err
		}
	}
	w.count++
	w.appendHeader(size)
	return nil
}

// smallBundle is the first capacity of a bundle. Most hold a change or two, and the others become full.
const smallBundle = 1 << 10

func (w *Writer[M]) appendHeader(size int) {
	if need := len(w.encoded) + entryOverhead + size; need > cap(w.encoded) {
		room := smallBundle
		if need > smallBundle {
			room = MaxBytes
		}
		w.encoded = append(make([]byte, 0, room), w.encoded...)
	}
	w.encoded = protowire.AppendVarint(append(w.encoded, entryTag), uint64(size))
}

// encode appends a message whose size Add has computed.
func (w *Writer[M]) encode(msg M) (err error) {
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
	switch was.count {
	case 0:
		return nil
	case 1:
		return w.send(was.first)
	}
	return w.send(w.wrap(was.encoded))
}
