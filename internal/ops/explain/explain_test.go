package cli

import (
	"testing"

	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func TestExplainNamesOnlyTheHoldsThatConcernTheApp(t *testing.T) {
	for _, tt := range []struct {
		region, worker, app, scope string
		want                       int
	}{
		{"ams", "w9", "web", "machine", 1},
		{"iad", "w1", "api", "worker", 1},
		{"iad", "w2", "api", "region", 1},
		{"iad", "w2", "api", "worker", 0},
		{"ams", "w1", "api", "worker", 0},
		{"ams", "w1", "api", "region", 0},
		{"iad", "w1", "api", "app", 0},
		{"iad", "w1", "api", "machine", 0},
	} {
		m := explainedMachine{machine: fromMachine(&regionpb.Machine{Worker: "w1"})}
		m.Region = "iad"
		x := explanation{App: "web", Machines: []explainedMachine{m}}
		x.explainHolds([]hold{{Region: tt.region, Worker: tt.worker, App: tt.app, Scope: tt.scope}})
		if len(x.Attention) != tt.want {
			t.Errorf("%+v: got %v", tt, x.Attention)
		}
	}
}
