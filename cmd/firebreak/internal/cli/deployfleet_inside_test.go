package cli

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/ops/deploy/hostdeploy"
)

func TestEveryOptionOfADeployReachesTheHosts(t *testing.T) {
	f := fleetFlags{hosts: []string{"a1,root@a2", " b1\r\nb2,\n"}}
	plain := f.request(hostdeploy.Request{})
	if want := []string{"a1", "root@a2", "b1", "b2"}; !slices.Equal(plain.Hosts, want) {
		t.Errorf("hosts: %q, want %q", plain.Hosts, want)
	}
	values := map[reflect.Kind]any{reflect.Bool: true, reflect.Int64: time.Second, reflect.Slice: []string{"x"}}
	for field := range reflect.TypeFor[hostdeploy.Request]().Fields() {
		var req hostdeploy.Request
		reflect.ValueOf(&req).Elem().FieldByIndex(field.Index).Set(reflect.ValueOf(values[field.Type.Kind()]))
		got := f.request(req)
		if reflect.DeepEqual(got, plain) {
			t.Errorf("%s is lost", field.Name)
		}
		if err := deployCommand(&env{}).ParseFlags(got.Flags); err != nil {
			t.Errorf("%s: %v", field.Name, err)
		}
	}
}
