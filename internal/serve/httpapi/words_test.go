package httpapi

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func TestBodiesTakeTheWordsOfTheCommandLine(t *testing.T) {
	want := &regionv1.PublishRequest{Machines: []*regionv1.Machine{{
		Id: "m-1", App: "web", State: regionv1.MachineState_MACHINE_STATE_STARTED, Health: regionv1.HealthStatus_HEALTH_STATUS_PASSING,
		Metadata: `{"zone": 9007199254740993}`, Addresses: []string{"192.0.2.7"}, MovedTo: "ams/w1",
	}}}
	for _, body := range []string{
		`{"machines": [{"id": "m-1", "app": "web", "state": "started", "health": "passing", "metadata": {"zone": 9007199254740993}, "addresses": ["192.0.2.7"], "moved_to": "ams/w1"}]}`,
		`{"machines": [{"id": "m-1", "app": "web", "state": "MACHINE_STATE_STARTED", "health": 1, "metadata": "{\"zone\": 9007199254740993}", "addresses": ["192.0.2.7"], "movedTo": "ams/w1"}]}`,
	} {
		got := &regionv1.PublishRequest{}
		if err := unmarshal([]byte(body), got); err != nil || !proto.Equal(got, want) {
			t.Errorf("%s\nis %v, %v", body, got, err)
		}
	}
	for body, why := range map[string]string{
		`{"machines": [{"id": "m-1", "state": "runs"}]}`:                      `unknown state "runs": want one of starting, started, stopping`,
		`{"machines": [{"id": "m-1", "state": "stopped"}]}`:                   `as stopping, with the metadata {"firebreak": {"asleep": true}}`,
		`{"machines": [{"id": "m-1", "state": "Started"}]}`:                   `unknown state "Started"`,
		`{"machines": [{"id": "m-1", "adresses": []}]}`:                       `Machine has no field "adresses": it accepts worker, id, app, `,
		`{"machines": [{"id": "m-1", "state": "started", "id": "m-2"}]}`:      `duplicate`,
		`{"machines": [{"id": "m-1", "state": "started"}]`:                    `unexpected`,
		`{"machines": [{"id": "m-1", "state": "started", "app": ["web"]}]}`:   `app`,
		`{"machines": {"id": "m-1", "state": "started"}}`:                     `unexpected token`,
		`[{"id": "m-1", "state": "started"}]`:                                 `unexpected`,
		`{"machines": [{"id": "m-1", "state": "started", "services": "80"}]}`: `unexpected token "80"`,
	} {
		if err := unmarshal([]byte(body), &regionv1.PublishRequest{}); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("%s: %v, want %q", body, err, why)
		}
	}
}
