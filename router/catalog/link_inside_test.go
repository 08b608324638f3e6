package catalog

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

func bundleOf(encoded []byte) *routerv1.WatchResponse {
	return &routerv1.WatchResponse{Event: &routerv1.WatchResponse_Bundle{Bundle: encoded}}
}

func TestBundlesCountAsTheirMessagesInThePipe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		encoded, err := proto.Marshal(&routerv1.WatchBundle{Messages: slices.Repeat([]*routerv1.WatchResponse{machineMessage(1)}, 300)})
		if err != nil {
			t.Fatal(err)
		}
		p := newPipe()
		go func() {
			for t.Context().Err() == nil {
				p.put(t.Context(), bundleOf(encoded))
			}
		}()
		for range 3 {
			synctest.Wait()
			waiting := len(p.messages)
			calls := 0
			err := p.drain(<-p.messages, func(*routerv1.WatchResponse, time.Time) { calls++ })
			if err != nil || waiting != bundlesAhead || calls != 300 {
				t.Fatalf("%d bundles were read ahead, and %d messages came before an install: %v", waiting, calls, err)
			}
		}
	})
}

func TestAMalformedBundleEndsTheStream(t *testing.T) {
	p := newPipe()
	p.put(t.Context(), bundleOf([]byte("\x0a\x05cut")))
	if err := p.drain(<-p.messages, func(*routerv1.WatchResponse, time.Time) {}); err == nil {
		t.Error("no error")
	}
}
