package actionlog

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	adminv1 "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

var alice = identity.ID{Role: identity.Operator, Name: "alice"}

func TestCallsAreDescribed(t *testing.T) {
	var (
		changed = &regionv1.SetWorkerResponse{Written: &regionv1.Written{Changed: 1}}
		drained = &regionv1.DrainMachinesResponse{Written: changed.Written, Ids: []string{"web.w1.iad"}}
		planned = &regionv1.ApplySchemaResponse{Plan: &regionv1.SchemaPlan{Steps: []*regionv1.SchemaStep{{}}}}
		held    = &routerv1.DenyHoldResponse{Holds: []*routerv1.Hold{{Region: "ams", Worker: "w2", Machine: "m1"}}}
		second  = &clusterv1.Generation{Number: 2, Bits: 7}
	)
	statement, _ := proto.Marshal(&issuerv1.Revocation{Identity: "spiffe://acme/region/ams/node/w2"})
	revoked := []*issuerv1.Signed{{Statement: statement}}
	for _, c := range []struct {
		request, response any
		want              string // verb, region and text; empty for no action
	}{
		{&adminv1.EvictWorkerRequest{Worker: "w3"}, nil, "evict iad: evicted worker iad/w3"},
		{&adminv1.ReleaseWithheldRequest{Hash: "ab"}, nil, "release iad: released withheld record ab"},
		{&adminv1.DiscardWithheldRequest{Hash: "ab"}, nil, "discard iad: discarded withheld record ab"},
		{&regionv1.SetWorkerRequest{OnlyDraining: true, Draining: true}, changed, "drain iad: drained worker iad/w1"},
		{&regionv1.SetWorkerRequest{OnlyDraining: true}, changed, "undrain iad: undrained worker iad/w1"},
		{&regionv1.SetWorkerRequest{OnlyDraining: true}, &regionv1.SetWorkerResponse{}, ""},
		{&regionv1.SetWorkerRequest{Draining: true}, changed, ""},
		{&regionv1.DrainMachinesRequest{Ids: []string{"web"}}, drained, "drain iad: drained machine web.w1.iad"},
		{&regionv1.DrainMachinesRequest{Undo: true}, drained, "undrain iad: undrained machine web.w1.iad"},
		{&regionv1.DrainMachinesRequest{}, &regionv1.DrainMachinesResponse{}, ""},
		{&regionv1.PublishRequest{}, changed, ""},
		{&regionv1.DestroyRequest{Id: "m1"}, changed, "destroy iad: destroyed machine m1 in region iad"},
		{&regionv1.ApplySchemaRequest{}, planned, "schema iad: changed the schema of region iad"},
		{&regionv1.AddSchemaRequest{}, planned, "schema iad: changed the schema of region iad"},
		{&regionv1.AddSchemaRequest{}, &regionv1.AddSchemaResponse{}, ""},
		{&regionv1.ReseedRequest{Generation: second}, nil, "reseed iad: reseeded region iad to generation 2-0000000000000007"},
		{&regionv1.ReseedRequest{Generation: second, Back: second}, nil, "reseed iad: joined nodes of region iad to generation 2-0000000000000007"},
		{&globalv1.RaiseGenerationRequest{Region: "iad", Generation: second}, nil, "reseed iad: reseeded region iad to generation 2-0000000000000007"},
		{&globalv1.AddRegionRequest{Region: "ams"}, &globalv1.AddRegionResponse{}, "add ams: added region ams"},
		{&globalv1.AddRegionRequest{Region: "ams"}, &globalv1.AddRegionResponse{Existed: true}, ""},
		{&globalv1.RemoveRegionRequest{Region: "ams"}, nil, "remove ams: removed region ams"},
		{&globalv1.DrainRegionRequest{Region: "ams", ForMs: 60_000}, nil, "drain ams: drained region ams for 1m0s"},
		{&globalv1.DrainRegionRequest{Region: "ams", Undo: true}, nil, "undrain ams: undrained region ams"},
		{&globalv1.SetRegionRequest{Region: "ams", HomeOnly: new(true)}, nil, "set ams: set home-only of region ams to true"},
		{&globalv1.ReleaseRegionRequest{Region: "ams"}, nil, "release ams: released the brake of region ams"},
		{&routerv1.ReleaseHoldRequest{}, held, "release ams: released the canary hold on machine m1 on ams/w2"},
		{&routerv1.DenyHoldRequest{}, held, "deny ams: denied the canary hold on machine m1 on ams/w2"},
		{&routerv1.DenyHoldRequest{}, &routerv1.DenyHoldResponse{}, ""},
		{&routerv1.ForgetRequest{Role: "edge", Name: "e1"}, nil, "forget : forgot edge e1"},
		{
			&issuerv1.CreateTokenRequest{Role: "region", Region: "ams", Name: "w2"},
			&issuerv1.CreateTokenResponse{Token: &issuerv1.Token{Id: "0a1b"}, Text: "fb1_secret"}, "token ams: created token 0a1b for w2 in region ams",
		},
		{&issuerv1.RevokeTokenRequest{Id: "0a1b"}, nil, "revoke : revoked token 0a1b"},
		{&issuerv1.RevokeRequest{Revocations: revoked}, nil, "revoke ams: revoked ams/w2"},
		{&issuerv1.RevokeRequest{Revocations: revoked, DryRun: true}, nil, ""},
		{&issuerv1.GrantNamesRequest{Identity: "spiffe://acme/router/r1"}, nil, ""},
		{&issuerv1.GrantNamesRequest{Identity: "spiffe://acme/router/r1", Add: []string{"sql.test"}}, nil, "authority : changed the DNS names of router r1: added sql.test"},
		{&issuerv1.SetAuthorityRequest{Issuer: []byte("secret"), TtlMs: 60_000}, nil, "authority : set a new issuing key, for certificates valid for 1m0s"},
	} {
		got := ""
		if a := describe(call{alice, c.request, c.response}, Config{Region: "iad", Node: "w1"}); a != nil {
			got = fmt.Sprintf("%s %s: %s", a.GetVerb(), a.GetRegion(), a.GetText())
		}
		if got != c.want {
			t.Errorf("%T{%v}: got %q, want %q", c.request, c.request, got, c.want)
		}
	}
	daemon := identity.ID{Role: identity.Client, Name: "local"}
	if a := describe(call{daemon, &regionv1.DestroyRequest{Id: "m1"}, changed}, Config{}); a != nil {
		t.Errorf("a daemon's destroy is the action %v", a)
	}
}

func evict(j *Journal, worker string) {
	j.Record(alice, &adminv1.EvictWorkerRequest{Worker: worker}, nil)
}

func TestActionsSurviveARestartAndAreOfferedForADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := Config{Dir: t.TempDir(), Region: "iad"}
		if err := os.WriteFile(filepath.Join(cfg.Dir, File), []byte("{damaged"), 0o600); err != nil {
			t.Fatal(err)
		}
		evict(Open(cfg), "w3")
		evict(Open(cfg), "w4")
		got := Open(cfg).Latest()
		if len(got) != 2 || got[0].GetWho() != "alice" || got[0].GetAtUnixMs() >= got[1].GetAtUnixMs() {
			t.Errorf("got %v, want two actions of alice with rising times", got)
		}
		time.Sleep(offerFor + time.Second)
		if got := Open(cfg).Latest(); len(got) != 0 {
			t.Errorf("after a day it offers %v", got)
		}
	})
}

// Users have such files on their disks.
func TestTheFileKeepsItsBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := Config{Dir: t.TempDir(), Region: "iad"}
		evict(Open(cfg), "w3")
		data, _ := os.ReadFile(filepath.Join(cfg.Dir, "actions.json"))
		var got bytes.Buffer
		err := json.Compact(&got, data) // protojson varies its spaces from build to build
		const want = `{"actions":[{"atUnixMs":"946684800000","who":"alice","verb":"evict",` +
			`"text":"evicted worker iad/w3","region":"iad"}]}`
		if got.String() != want {
			t.Errorf("got %s, %v", &got, err)
		}
	})
}

func TestAHungDiskDelaysACallOnlyBrieflyAndLosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg, works := Config{Dir: t.TempDir(), Region: "iad"}, make(chan struct{})
		j, began := Open(cfg), time.Now()
		write := j.file.Write
		j.file.Write = func(data []byte) bool { <-works; return write(data) }
		const calls = maxActions + 10
		for i := range calls {
			evict(j, fmt.Sprint(i, strings.Repeat("x", 2*maxText)))
		}
		if took, n := time.Since(began), len(j.Latest()); took != calls*diskWait || n != maxActions {
			t.Errorf("the calls took %v, and %d actions are offered", took, n)
		}
		close(works)
		synctest.Wait()
		if got := Open(cfg).Latest(); len(got) != maxActions || len(got[0].GetText()) != maxText || !proto.Equal(got[0], j.Latest()[0]) {
			t.Errorf("the file has %d actions", len(got))
		}
	})
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte(`{"actions":[{"atUnixMs":"1","who":"alice","verb":"evict","text":"evicted worker iad/w3","region":"iad"}]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		if actions, _ := decode(data); len(actions) > maxActions {
			t.Errorf("got %d actions", len(actions))
		}
	})
}
