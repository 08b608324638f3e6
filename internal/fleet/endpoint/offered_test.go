package endpoint_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
)

// randomApp returns the candidates of an app. Most machines are like their neighbours, and some share an address.
func randomApp(rnd *rand.Rand, place endpoint.Place) []endpoint.Endpoint {
	oneIn := []int{3, 30, 3000}[rnd.IntN(3)]
	rarely := func() bool { return rnd.IntN(oneIn) == 0 }
	var list []endpoint.Endpoint
	for _, region := range []string{"iad", "ams", "nrt"} {
		failing := rnd.IntN(101)
		silent := rnd.IntN(8) == 0
		for i := range []int{0, 2, 9, 150}[rnd.IntN(4)] {
			e := machine(fmt.Sprintf("m%03d", i), 80, fmt.Sprintf("10.0.%d.%d", rnd.IntN(oneIn)%250, 1+rnd.IntN(50)))
			e.Region = region
			e.Silent = silent
			e.Weight = 1
			e.Failing = rnd.IntN(100) < failing
			e.Warning = rarely()
			e.Suspect = rarely()
			e.Restarting = e.Suspect && rnd.IntN(2) == 0
			for _, flag := range []*bool{&e.Terminating, &e.Expired, &e.Unreachable, &e.Gone} {
				*flag = e.Failing && rarely()
			}
			e.Services = []endpoint.Service{{Name: "http", Protocol: "tcp", Port: 80 + rnd.Uint32N(2)}}
			if rarely() {
				e.Weight = uint16(rnd.IntN(4))
			}
			switch {
			case rarely():
				e.Services = nil
			case rarely():
				e.Services = append(e.Services, endpoint.Service{Name: "admin", Protocol: "tcp", Port: 81})
			case rarely():
				e.Addresses = append(e.Addresses, e.Addresses[0], "10.0.0.1")
			case rnd.IntN(100) == 0:
				e.Weight = 60_000 // the other shares become small
			}
			list = append(list, e)
		}
	}
	return place.Arrange(list)
}

func describeOffer(list []endpoint.Endpoint) (out []string) {
	for _, e := range list {
		out = append(out, fmt.Sprint(e.Region, e.Machine, e.Addresses, e.Weight, e.Backup))
	}
	return out
}

func TestOfferedTreatsARunOfMachinesLikeEachOfThem(t *testing.T) {
	for seed := range seeded.Range(t, 300) {
		list := randomApp(rand.New(rand.NewPCG(seed, 0)), endpoint.Place{Home: "iad"})
		unlike := slices.Clone(list)
		for i := range unlike { // every protocol but UDP counts as TCP
			unlike[i].Services = slices.Clone(unlike[i].Services)
			for j := range unlike[i].Services {
				unlike[i].Services[j].Protocol = fmt.Sprint("tcp", i)
			}
		}
		offered, unhealthy := endpoint.Offered(list)
		wantOffered, wantUnhealthy := endpoint.Offered(unlike)
		if !slices.Equal(describeOffer(offered), describeOffer(wantOffered)) || !slices.Equal(describeOffer(unhealthy), describeOffer(wantUnhealthy)) {
			t.Fatalf("seed %d: got %v, want %v", seed, describeOffer(offered), describeOffer(wantOffered))
		}
	}
}

// ownAddresses is the rule about repeated addresses, without hashes.
func ownAddresses(list []endpoint.Endpoint) (out [][]string) {
	taken := map[string]bool{}
	regions := map[string]string{}
	for _, e := range list {
		var own []string
		for _, address := range e.Addresses {
			before := len(taken)
			regions[address] = cmp.Or(regions[address], e.Region)
			for _, s := range e.Services {
				taken[fmt.Sprint(address, s)] = true
			}
			if len(taken) > before || len(e.Services) == 0 && regions[address] == e.Region {
				own = append(own, address)
			}
		}
		if own != nil {
			out = append(out, own)
		}
	}
	return out
}

func TestOfferedFindsEveryRepeatedAddress(t *testing.T) {
	for seed := range seeded.Range(t, 300) {
		list := randomApp(rand.New(rand.NewPCG(seed, 0)), endpoint.Place{})
		list = slices.DeleteFunc(list, func(e endpoint.Endpoint) bool { return e.Failing })
		offered, _ := endpoint.Offered(list)
		var got [][]string
		for _, e := range offered {
			got = append(got, e.Addresses)
		}
		if want := ownAddresses(list); !reflect.DeepEqual(got, want) {
			t.Fatalf("seed %d: got %v, want %v", seed, got, want)
		}
	}
}
