package clientwatch

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim/watchbundle"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/watch"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
	"github.com/firebreak-dev/firebreak/router/watch/transit"
)

func randomMessages(t *testing.T, r *rand.Rand) (out []watch.Message) {
	for i := range 1000 {
		m := watch.Message{App: fleet.App(fmt.Sprint("app", i/20)), Region: "iad", OnTrial: r.IntN(9) == 0}
		m.AsOf = claim.Position{Boot: r.Uint64N(2), Sequence: r.Uint64() >> r.IntN(70)}
		var err error
		if r.IntN(9) == 0 {
			m.Other = &routerv1.WatchResponse{Event: &routerv1.WatchResponse_Synced{Synced: &routerv1.RegionSynced{}}}
		} else {
			m.Machine, err = packed.Pack(&regionv1.Machine{Worker: "w", Id: fmt.Sprint("m", i), Metadata: strings.Repeat("x", 16<<10>>r.IntN(60))})
		}
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, m)
	}
	return out
}

// deliver returns the messages that a client reads, and how many gRPC messages bring them.
func deliver(t *testing.T, bundles bool, seed uint64) (read []*routerv1.WatchResponse, sends int) {
	messages := randomMessages(t, rand.New(rand.NewPCG(seed, 0)))
	timed := messages[500+slices.IndexFunc(messages[500:], func(m watch.Message) bool { return m.Other == nil })].Machine.Unpack()
	var meter transit.Meter
	change := &regionv1.WatchResponse{Event: &regionv1.WatchResponse_Machine{Machine: timed}, Times: &regionv1.ChangeTimes{}}
	meter.Received("iad", change, time.Now().Add(time.Hour)) // so it is never too old
	var reader watchbundle.RouterReader
	send := func(msg *routerv1.WatchResponse) error {
		sends++
		return reader.Each(msg, func(msg *routerv1.WatchResponse) { read = append(read, proto.CloneOf(msg)) })
	}
	if err := newSender(&routerv1.WatchHello{Bundles: bundles}, send, meter.NewClient()).sendAll(messages); err != nil {
		t.Fatal(err)
	}
	return read, sends
}

func TestBundlesBringTheMessagesThatOtherClientsGetOneByOne(t *testing.T) {
	for seed := range seeded.Range(t, 10) {
		want, single := deliver(t, false, seed)
		got, bundles := deliver(t, true, seed)
		if !slices.EqualFunc(got, want, func(a, b *routerv1.WatchResponse) bool { return proto.Equal(a, b) }) {
			t.Fatalf("seed %d: the messages differ", seed)
		}
		if single != len(want) || bundles > single/20 {
			t.Errorf("seed %d: %d messages took %d sends alone, and %d in bundles", seed, len(want), single, bundles)
		}
		if !slices.ContainsFunc(got, (*routerv1.WatchResponse).GetConfirm) {
			t.Errorf("seed %d: no change was timed", seed)
		}
	}
}

// A bundle gets a machine's message from appendPacked, and not from Message.Response.
func TestABundleHasEveryFieldOfAMessage(t *testing.T) {
	const other = 1 // Message.Other, which appendPacked never gets
	if got, want := reflect.TypeFor[watchbundle.RouterMachine]().NumField(), reflect.TypeFor[watch.Message]().NumField()-other; got != want {
		t.Errorf("a bundle has %d of %d fields: add the new one to watchbundle.RouterMachine, appendPacked and randomMessages", got, want)
	}
}
