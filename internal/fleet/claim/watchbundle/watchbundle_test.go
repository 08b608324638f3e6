package watchbundle_test

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim/watchbundle"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// fill sets a random half of the fields of m, by its descriptor, so it also sets fields that are added later.
func fill(r *rand.Rand, m protoreflect.Message) {
	all := m.Descriptor().Fields()
	for i := range all.Len() {
		f := all.Get(i)
		switch {
		case r.IntN(2) == 0 || f.Name() == "bundle":
		case f.IsMap():
			entries := m.Mutable(f).Map()
			entries.Set(randomValue(r, f.MapKey().Default()).MapKey(), randomValue(r, entries.NewValue()))
		case f.IsList():
			list := m.Mutable(f).List()
			for range r.IntN(3) {
				list.Append(randomValue(r, list.NewElement()))
			}
		default:
			m.Set(f, randomValue(r, m.NewField(f)))
		}
	}
}

func randomValue(r *rand.Rand, zero protoreflect.Value) protoreflect.Value {
	n := r.Uint64() >> r.IntN(64)
	switch zero.Interface().(type) {
	case bool:
		return protoreflect.ValueOf(true)
	case string:
		return protoreflect.ValueOf(strings.Repeat("é", 1+r.IntN(80)))
	case []byte:
		return protoreflect.ValueOf([]byte{byte(n), 0xff})
	case uint64:
		return protoreflect.ValueOf(n)
	case int64:
		return protoreflect.ValueOf(int64(n))
	case int32:
		return protoreflect.ValueOf(int32(n))
	case float32:
		return protoreflect.ValueOf(float32(n))
	case float64:
		return protoreflect.ValueOf(float64(n))
	case uint32:
		return protoreflect.ValueOf(uint32(n))
	case protoreflect.EnumNumber:
		return protoreflect.ValueOfEnum(protoreflect.EnumNumber(n % 9))
	}
	fill(r, zero.Message())
	return zero
}

func encode(t testing.TB, m proto.Message) []byte {
	t.Helper()
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func randomMachine(r *rand.Rand) *regionv1.Machine {
	m := &regionv1.Machine{Id: "m"}
	fill(r, m.ProtoReflect())
	return m
}

func equal[M proto.Message](a, b []M) bool {
	return slices.EqualFunc(a, b, func(a, b M) bool { return proto.Equal(a, b) })
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestEncoderAndDecoderKnowEveryFieldOfAMachine(t *testing.T) {
	var d watchbundle.MachineDecoder
	for seed := range seeded.Range(t, 300) {
		want := randomMachine(rand.New(rand.NewPCG(seed, 0)))
		encoded, err := watchbundle.AppendMachine(nil, want)
		if err != nil || !slices.Equal(encoded, encode(t, want)) {
			t.Fatalf("seed %d: %v is encoded as %q: %v", seed, want, encoded, err)
		}
		if got := d.Decode(string(encoded)); !proto.Equal(got, want) {
			t.Fatalf("seed %d: got %v, want %v", seed, got, want)
		}
	}
	if _, err := watchbundle.AppendMachine(nil, &regionv1.Machine{Image: "\xff"}); err == nil {
		t.Error("a text that is not UTF-8 was encoded")
	}
}

// A router checks the names of the decoded machine, and then stores and forwards its encoding.
func TestTheDecoderRefusesOtherEncodings(t *testing.T) {
	for name, encoded := range map[string]string{
		"two ids":         "\x12\x01a\x12\x01b",
		"id first":        "\x12\x01a\x0a\x01w",
		"long number":     "\x58\x81\x00",
		"false":           "\xa8\x01\x00",
		"true as 2":       "\xa8\x01\x02",
		"empty text":      "\x12\x00",
		"no UTF-8":        "\x12\x01\xff",
		"cut":             "\x12\x05a",
		"unknown field":   "\xf8\x07\x01",
		"port of 33 bits": "\x32\x06\x10\x80\x80\x80\x80\x10",
	} {
		if m := new(watchbundle.MachineDecoder).Decode(encoded); m != nil {
			t.Errorf("%s: got %v", name, m)
		}
	}
}

func TestBundlesOfARegionGiveItsMessages(t *testing.T) {
	for seed := range seeded.Range(t, 20) {
		r := rand.New(rand.NewPCG(seed, 0))
		reader := watchbundle.RegionReader{Keep: seed%2 == 0}
		var want, got []*regionv1.WatchResponse
		w := watchbundle.NewRegionWriter(func(sent *regionv1.WatchResponse) error {
			if len(sent.GetBundle()) > watchbundle.MaxBytes {
				t.Errorf("seed %d: a bundle has %d bytes", seed, len(sent.GetBundle()))
			}
			return reader.Each(sent, func(msg *regionv1.WatchResponse, _ string) error {
				kept := proto.CloneOf(msg)
				if reader.Keep && msg.GetMachine() != nil {
					kept.Event = &regionv1.WatchResponse_Machine{Machine: msg.GetMachine()}
				}
				got = append(got, kept)
				return nil
			})
		})
		for range 200 {
			m := randomMachine(r)
			msg := &regionv1.WatchResponse{Interest: r.Uint64N(3), Event: &regionv1.WatchResponse_Machine{Machine: m}}
			msg.WorkerPosition = claim.Position{Boot: r.Uint64N(2), Sequence: r.Uint64N(2)}.Proto()
			switch r.IntN(50) {
			case 0:
				m.Metadata = strings.Repeat("x", r.IntN(2*watchbundle.MaxBytes))
			case 1:
				check(t, w.Flush())
			case 2, 3, 4, 5:
				fill(r, msg.ProtoReflect())
			case 6, 7, 8:
				msg.Position = []byte{byte(len(want))}
			}
			want = append(want, msg)
			check(t, w.Add(msg))
		}
		check(t, w.Flush())
		if !equal(got, want) {
			t.Fatalf("seed %d: the %d messages differ from the %d that were sent", seed, len(got), len(want))
		}
	}
}

func TestASingleMessageIsSentAsItIs(t *testing.T) {
	var sent []*regionv1.WatchResponse
	w := watchbundle.NewRegionWriter(func(msg *regionv1.WatchResponse) error {
		sent = append(sent, msg)
		return nil
	})
	msg := &regionv1.WatchResponse{Interest: 1}
	check(t, w.Add(msg))
	check(t, w.Flush())
	check(t, w.Flush())
	if len(sent) != 1 || sent[0] != msg {
		t.Errorf("sent %v", sent)
	}
}

var usual = &regionv1.Machine{
	Worker: "w1", Id: "m1", App: "web", Addresses: []string{"10.0.0.1"}, Services: []*regionv1.Service{{Name: "http", Port: 80}},
}

func routerBundle(t testing.TB, messages ...*routerv1.WatchResponse) *routerv1.WatchResponse {
	bundle := encode(t, &routerv1.WatchBundle{Messages: messages})
	return &routerv1.WatchResponse{Event: &routerv1.WatchResponse_Bundle{Bundle: bundle}}
}

func routerMessage() *routerv1.WatchResponse {
	return &routerv1.WatchResponse{
		App: "web", Region: "iad", Event: &routerv1.WatchResponse_Machine{Machine: usual},
		WorkerPosition: claim.Position{Boot: 1, Sequence: 2}.Proto(),
	}
}

func TestAMachineInABundleCostsNoAllocation(t *testing.T) {
	bundle := routerBundle(t, slices.Repeat([]*routerv1.WatchResponse{routerMessage()}, 100)...)
	var reader watchbundle.RouterReader
	if n := testing.AllocsPerRun(5, func() { check(t, reader.Each(bundle, func(*routerv1.WatchResponse) {})) }); n > 5 {
		t.Errorf("%v allocations for 100 machines", n)
	}
}

func TestABundleInABundleIsRefused(t *testing.T) {
	nested := routerBundle(t, routerBundle(t, routerMessage()))
	if err := new(watchbundle.RouterReader).Each(nested, func(*routerv1.WatchResponse) {}); err == nil {
		t.Error("no error")
	}
}

func TestOnlyASingleMessageMayExceedTheSizeOfABundle(t *testing.T) {
	calls := 0
	count := func(*routerv1.WatchResponse) { calls++ }
	large := &routerv1.WatchResponse{App: strings.Repeat("x", watchbundle.MaxBytes)}
	check(t, new(watchbundle.RouterReader).Each(routerBundle(t, large), count))
	flood := routerBundle(t, slices.Repeat([]*routerv1.WatchResponse{{}}, watchbundle.MaxBytes)...)
	if err := new(watchbundle.RouterReader).Each(flood, count); err == nil || calls != 1 {
		t.Errorf("got %d messages and %v, want the large message and an error", calls, err)
	}
}

// A router stores what package proto encodes for a machine that its decoder refuses.
func TestAFieldOfALaterReleasePassesThroughARouter(t *testing.T) {
	later := proto.CloneOf(usual)
	later.ProtoReflect().SetUnknown([]byte("\xf8\x07\x01"))
	fromNode := encode(t, &regionv1.WatchBundle{Messages: []*regionv1.WatchResponse{{Event: &regionv1.WatchResponse_Machine{Machine: later}}}})
	var got *regionv1.Machine
	toEdge := watchbundle.NewRouterWriter(func(bundle *routerv1.WatchResponse) error {
		return new(watchbundle.RouterReader).Each(bundle, func(msg *routerv1.WatchResponse) { got = msg.GetMachine() })
	})
	forward := func(msg *regionv1.WatchResponse, encoded string) error {
		entry := watchbundle.RouterMachine{App: "web", Region: "iad", Machine: cmp.Or(encoded, string(encode(t, msg.GetMachine())))}
		return toEdge.AddEncoded(entry.Append(nil))
	}
	check(t, new(watchbundle.RegionReader).Each(&regionv1.WatchResponse{Event: &regionv1.WatchResponse_Bundle{Bundle: fromNode}}, forward))
	check(t, toEdge.Flush())
	if !proto.Equal(got, later) {
		t.Errorf("got %v, want %v", got, later)
	}
}

// sameAsProto compares what a reader has returned with the result of package proto.
func sameAsProto[M interface {
	proto.Message
	GetBundle() []byte
}](t *testing.T, got []M, err error, want []M, wantErr error) {
	t.Helper()
	isNested := slices.ContainsFunc(want, func(m M) bool { return m.GetBundle() != nil })
	if wantErr == nil && !isNested && (err != nil || !equal(got, want)) {
		t.Fatalf("got %v and %v, want %v", got, err, want)
	}
	if isNested && err == nil {
		t.Fatal("a nested bundle was accepted")
	}
}

func FuzzReadersAgreeWithPackageProto(f *testing.F) {
	f.Add(routerBundle(f, routerMessage(), &routerv1.WatchResponse{App: "db"}, routerMessage()).GetBundle())
	for seed := range uint64(4) {
		event := &regionv1.WatchResponse_Machine{Machine: randomMachine(rand.New(rand.NewPCG(seed, 0)))}
		msg := &regionv1.WatchResponse{Interest: seed, Position: []byte{1}, Event: event, WorkerPosition: routerMessage().GetWorkerPosition()}
		f.Add(encode(f, &regionv1.WatchBundle{Messages: []*regionv1.WatchResponse{msg, {Event: &regionv1.WatchResponse_Machine{Machine: usual}}}}))
	}
	f.Fuzz(func(t *testing.T, bundle []byte) {
		bundle = append([]byte{}, bundle[:min(len(bundle), watchbundle.MaxBytes)]...) // not nil
		var ofRouter []*routerv1.WatchResponse
		err := new(watchbundle.RouterReader).Each(&routerv1.WatchResponse{Event: &routerv1.WatchResponse_Bundle{Bundle: bundle}},
			func(msg *routerv1.WatchResponse) { ofRouter = append(ofRouter, proto.CloneOf(msg)) })
		var router routerv1.WatchBundle
		wantErr := proto.Unmarshal(bundle, &router)
		sameAsProto(t, ofRouter, err, router.GetMessages(), wantErr)

		var ofRegion []*regionv1.WatchResponse
		err = new(watchbundle.RegionReader).Each(&regionv1.WatchResponse{Event: &regionv1.WatchResponse_Bundle{Bundle: bundle}},
			func(msg *regionv1.WatchResponse, machine string) error {
				if machine != "" && machine != string(encode(t, msg.GetMachine())) {
					t.Fatalf("%q is not the encoding of %v", machine, msg.GetMachine())
				}
				ofRegion = append(ofRegion, proto.CloneOf(msg))
				return nil
			})
		var region regionv1.WatchBundle
		wantErr = proto.Unmarshal(bundle, &region)
		sameAsProto(t, ofRegion, err, region.GetMessages(), wantErr)
	})
}

func FuzzTheDecoderAcceptsOneEncodingOfAMachine(f *testing.F) {
	f.Add(encode(f, usual))
	f.Add(encode(f, randomMachine(rand.New(rand.NewPCG(1, 0)))))
	f.Fuzz(func(t *testing.T, encoded []byte) {
		if m := new(watchbundle.MachineDecoder).Decode(string(encoded)); m != nil && !slices.Equal(encode(t, m), encoded) {
			t.Fatalf("%q is not the encoding of %v", encoded, m)
		}
	})
}
