package health_test

import (
	"strings"
	"testing"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// Other releases read the file.
func TestTheRosterKeepsItsBytes(t *testing.T) {
	r := newRouter(t, "r1")
	r.edges = []*routerv1.EdgeReport{{Name: "e1"}}
	r.regions["iad"] = func() *regionv1.StatusResponse {
		return &regionv1.StatusResponse{Node: "w1", Members: []*regionv1.Member{{Node: "w1", State: "alive"}}}
	}
	r.round()
	const want = `{"processes":[{"role":"edge","name":"e1","short_lived":true,"router":"r1",` +
		`"answered_unix_ms":1800000001000,"seen_unix_ms":1800000001000},` +
		`{"role":"region","region":"iad","name":"w1","answered_unix_ms":1800000001000,"seen_unix_ms":1800000001000},` +
		`{"role":"router","name":"r1","answered_unix_ms":1800000001000,"seen_unix_ms":1800000001000}],` +
		`"regions":[{"name":"iad","known":true,"listed":true,"answered_unix_ms":1800000001000}],` +
		`"troubles":[{"id":"region iad:contact",` // the rest is the JSON of alarms
	if got, _ := r.Encode(); !strings.HasPrefix(string(got), want) {
		t.Errorf("got %s", got)
	}
}
