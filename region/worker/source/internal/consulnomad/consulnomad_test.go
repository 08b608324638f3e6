package consulnomad

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/firebreak-dev/firebreak/region/worker"
)

func convert(t *testing.T, c *Converter, r Registration) worker.Machine {
	return c.Machines(t.Context(), []Registration{r})[0]
}

func TestMachinesAreSortedAndHaveTheirSettings(t *testing.T) {
	got := new(Converter).Machines(t.Context(), []Registration{
		{ID: "c", Name: "hidden", Meta: map[string]string{"firebreak-enable": "false", "firebreak-colour": "red"}},
		{ID: "b", Name: "db", Address: "0.0.0.0", Weights: &Weights{Passing: 1}},
		{
			ID: "a", Name: "web", Address: "[2001:db8::1]", Ports: Port(53), Tags: []string{"z", "", "a", "z"},
			Meta: map[string]string{
				"firebreak-app": "shop", "Firebreak_Service": "dns", "firebreak-protocol": "udp",
				"firebreak-weight": " 0", "firebreak-home_only": "true", "v": "2",
			},
		},
	})
	want := []worker.Machine{
		{
			ID: "a", App: "shop", Addresses: []string{"2001:db8::1"}, Tags: []string{"a", "z"}, Metadata: `{"v":"2"}`,
			Services: []worker.Service{{Name: "dns", Port: 53, Protocol: "udp"}}, Weight: new(0), HomeOnly: true, Fixed: true,
		},
		{ID: "b", App: "db"},
		{ID: "c", Err: worker.ErrDisabled},
	}
	if diff := cmp.Diff(want, got, cmpopts.EquateErrors()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestTagsAreTrimmedAndAnInvalidOneIsDroppedWithAWarning(t *testing.T) {
	m := convert(t, new(Converter), Registration{ID: "a", Tags: []string{"  blue\n", "blue", "\n"}})
	if fmt.Sprint(m.Tags) != "[blue]" || m.Ignored != "" {
		t.Errorf("got %+v", m)
	}
	m = convert(t, new(Converter), Registration{ID: "a", Tags: []string{"two\nlines", "blue", strings.Repeat("x", 2000)}})
	if fmt.Sprint(m.Tags) != "[blue]" || m.Err != nil || !strings.Contains(m.Ignored, `tag "two\nlines"`) {
		t.Errorf("got %+v", m)
	}
}

func TestABadSettingIsNamed(t *testing.T) {
	for key, value := range map[string]string{
		"firebreak-weight": "65536", "firebreak-enable": "no", "firebreak-home-only": "yes",
		"firebreak-app": "${NOMAD_JOB_NAME}", "firebreak-service": "without-port",
	} {
		m := convert(t, new(Converter), Registration{ID: "a", Meta: map[string]string{key: value}})
		if !strings.Contains(fmt.Sprint(m.Err), key) || m.Keep {
			t.Errorf("%s = %s: %+v", key, value, m)
		}
	}
}

func TestTheWorstCheckDecidesHealthAndWeight(t *testing.T) {
	var c Converter
	for _, step := range []struct {
		checks []worker.Health
		want   string
	}{
		{nil, "10 "},
		{[]worker.Health{worker.Passing, worker.Pending}, "10 c1 has no result yet"},
		{[]worker.Health{worker.Passing, worker.Warning, worker.Warning}, "0 c1 warns"},
		{[]worker.Health{worker.Warning, worker.Pending}, "0 c1 has no result yet"}, // it keeps its weight
		{[]worker.Health{worker.Pending, worker.Failing}, "10 c1 fails"},
		{[]worker.Health{worker.Passing}, "10 all checks pass"},
	} {
		r := Registration{ID: "a", Weights: &Weights{Passing: 10}}
		for i, health := range step.checks {
			r.Checks = append(r.Checks, Check{Name: fmt.Sprint("c", i), Health: health})
		}
		if m := convert(t, &c, r); fmt.Sprint(*m.Weight, " ", m.Result) != step.want {
			t.Errorf("%v: got weight %d and %q, want %q", step.checks, *m.Weight, m.Result, step.want)
		}
	}
}

func TestAHostNameKeepsItsAddressesWhileLookupsFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var answer []netip.Addr
		var c Converter
		c.hosts.lookup = func(context.Context, string, string) ([]netip.Addr, error) {
			if answer == nil {
				return nil, &net.DNSError{IsNotFound: true}
			}
			return answer, nil
		}
		r := Registration{ID: "a", Address: "db.example"}
		if m := convert(t, &c, r); !strings.Contains(fmt.Sprint(m.Err), "no such host") || !m.Keep {
			t.Errorf("an unknown name gives %+v", m)
		}
		for _, step := range []struct {
			after        time.Duration
			answer, want string
		}{
			{lookupEvery, "2001:db8::1 ::ffff:192.0.2.1 192.0.2.1", "[192.0.2.1 2001:db8::1]"},
			{time.Second, "192.0.2.2", "[192.0.2.1 2001:db8::1]"},
			{lookupEvery, "", "[192.0.2.1 2001:db8::1]"},
			{lookupEvery, "192.0.2.2", "[192.0.2.2]"},
		} {
			answer = nil
			for ip := range strings.FieldsSeq(step.answer) {
				answer = append(answer, netip.MustParseAddr(ip))
			}
			time.Sleep(step.after)
			if m := convert(t, &c, r); fmt.Sprint(m.Addresses) != step.want || m.Err != nil {
				t.Errorf("%+v: got %v, %v", step, m.Addresses, m.Err)
			}
		}
	})
}

func FuzzAnyMetaGivesAnObjectOrAnError(f *testing.F) {
	f.Add("firebreak-weight", "5", 80)
	f.Add("firebreak_protocol", "udp", 0)
	f.Add("team", "\xff\"", 80)
	f.Fuzz(func(t *testing.T, key, value string, port int) {
		r := Registration{ID: "a", Ports: Port(port), Meta: map[string]string{key: value}}
		for _, m := range new(Converter).Machines(t.Context(), []Registration{r}) {
			if m.Metadata != "" && json.Unmarshal([]byte(m.Metadata), new(map[string]string)) != nil {
				t.Errorf("the metadata is %q", m.Metadata)
			}
		}
	})
}
