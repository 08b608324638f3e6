package consulnomad

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/check"
)

func TestMetaHasTheKeysOfLabelsAndPublishesNoneOfThem(t *testing.T) {
	services := []worker.Service{{Name: "http", Port: 80}}
	got := worker.Machine{Services: services, Tags: []string{"b"}}
	enable, err := applyMeta(&got, map[string]string{
		"firebreak-last-resort": "false", "firebreak-tags": "a", "firebreak-check": "http:/up",
		"firebreak-check-header-token": "secret", "firebreak-wieght": "2", "team": "shop",
	})
	want := worker.Machine{
		Services: services, Tags: []string{"a", "b"}, NoLastResort: true, Metadata: `{"team":"shop"}`,
		Check:   check.Check{Kind: check.HTTP, Path: "/up", Header: "Token: secret\n"},
		Ignored: "meta firebreak-wieght: no such key: change it to firebreak-weight",
	}
	if diff := cmp.Diff(want, got); diff != "" || !enable || err != nil {
		t.Errorf("%v, %v (-want +got):\n%s", enable, err, diff)
	}
}

func TestACheckInMetaNeedsItsTCPPort(t *testing.T) {
	for _, c := range []struct{ key, value, want string }{
		{"firebreak-protocol", "udp", "a check needs a TCP port"},
		{"firebreak-check-service", "admin", "TCP services: http"},
		{"firebreak-check-service", "http", "<nil>"},
	} {
		m := worker.Machine{Services: []worker.Service{{Name: "http", Port: 80}}}
		_, err := applyMeta(&m, map[string]string{"firebreak-check": "tcp", c.key: c.value})
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s = %s: %v, want %q", c.key, c.value, err, c.want)
		}
	}
}

func TestAWrongCheckIsReportedWithoutItsSecrets(t *testing.T) {
	url := "http://me:" + strings.Repeat("secret", 20) + "@a/up?key=secret" // an error quotes less than this
	for _, key := range []string{"firebreak-check", "firebreak-chek", "firebreak.check"} {
		var m worker.Machine
		_, err := applyMeta(&m, map[string]string{key: url})
		if got := fmt.Sprint(m, err); !strings.Contains(got, key) || strings.Contains(got, "secret") {
			t.Errorf("%s: %s", key, got)
		}
	}
}
