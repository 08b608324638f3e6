package docker

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/check"
)

func encode(t testing.TB, v any) string {
	text, err := json.Marshal(v)
	must(t, err)
	return string(text)
}

// withLabels is the change that sets labels, given as "KEY=VALUE". A key that starts with a dot is
// one of Firebreak's.
func withLabels(labels ...string) string {
	all := map[string]string{}
	for _, label := range labels {
		key, value, _ := strings.Cut(label, "=")
		if strings.HasPrefix(key, ".") {
			key = "firebreak" + key
		}
		all[key] = value
	}
	text, _ := json.Marshal(all)
	return "Config.Labels=" + string(text)
}

// withPorts is the change that publishes ports, given as "80/tcp IP HOSTPORT".
func withPorts(bindings ...string) string {
	all := map[string][]object{}
	for _, b := range bindings {
		f := strings.Split(b, " ")
		all[f[0]] = append(all[f[0]], object{"HostIp": f[1], "HostPort": f[2]})
	}
	text, _ := json.Marshal(all)
	return "NetworkSettings.Ports=" + string(text)
}

func machineOf(t *testing.T, cfg Config, changes ...string) worker.Machine {
	var c container
	must(t, json.Unmarshal([]byte(encode(t, inspected(t, changes...))), &c))
	if !cfg.considers(c.Config.Labels) {
		return worker.Machine{}
	}
	return cfg.machine(c)
}

func TestEveryLabelReachesTheMachine(t *testing.T) {
	got := machineOf(t, Config{}, withPorts("80/tcp 0.0.0.0 1080", "81/tcp 0.0.0.0 1081", "53/udp 0.0.0.0 1053"),
		`State.Health={"Status": "unhealthy"}`,
		withLabels(".app= Web ", ".enable=true", ".port=81", ".port.admin=80/TCP", ".port.a-dns=53/udp", ".weight=0", ".home_only=true",
			".tags=v2 blue, blue,,blue", ".meta.team=shop", ".meta.a.b=", ".check=http:/healthz", ".check.service=admin",
			".check.host=shop.example", ".check.interval=1s", ".check.timeout=500ms",
			".last_resort=false", ".check.status=204", ".check.passes=2", ".check.failures=3"))
	want := worker.Machine{
		ID: "a", App: "Web", Image: "shop/web:1.4", Instance: "4f1c9b7d52e3", Boot: "1999-12-31T22:00:00.5Z",
		Services: []worker.Service{
			{Name: "http", Port: 1081, Protocol: "tcp"},
			{Name: "admin", Port: 1080, Protocol: "tcp"},
			{Name: "a-dns", Port: 1053, Protocol: "udp"},
		},
		Weight: new(0), HomeOnly: true, NoLastResort: true, Tags: []string{"blue", "v2"}, Metadata: `{"a.b":"","team":"shop"}`,
		Check: check.Check{Kind: check.HTTP, Path: "/healthz", Service: "admin", Host: "shop.example", Status: "204",
			Interval: time.Second, Timeout: 500 * time.Millisecond, Passes: 2, Failures: 3},
		Health: worker.Failing, Result: "HEALTHCHECK fails", // beside the check: the daemon takes the worse
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestABadLabelIsNamedWithItsRemedy(t *testing.T) {
	for labels, want := range map[string]string{
		".app=":                          `firebreak.app="": want the name`,
		".check=command:true":            `firebreak.check="command:true": `,
		".check=http://203.0.113.1/":     "takes no address",
		".check=tcp:22":                  `firebreak.check="tcp:22": `,
		".check=tcp .check.service=ssh":  "want one of the container's TCP services: http",
		".check=tcp .check.interval=5":   "such as 5s",
		".check=tcp .check.interval=1ns": `firebreak.check.interval="1ns": `,
		".check=tcp .check.passes=0":     "1 or more",
		".check.timeout=1s":              "the container has no check: add",
		".enable=maybe":                  "want true or false",
		".home_only=yes":                 `want true or false`,
		".weight=-1 .port=80:8080":       `53/udp; label firebreak.weight="-1": want a whole number`,
		".port=22":                       "firebreak.port: the container does not publish its port 22: run it",
		".port.admin=32768":              "32768 is the port on the host: use the port inside the container, 8080",
		".port.admin=1":                  "name a port inside the container, such as 8080",
		".port.Admin=8080":               "want lower-case letters",
		".port=8080 .port.http=8080":     "remove one of the two",
		".meta.firebreak=x":              "choose another",
		".tags=a\x1bb":                   "without control characters",
	} {
		m := machineOf(t, Config{}, withLabels(strings.Split(".app=web "+labels, " ")...))
		if got := fmt.Sprint(m.Err); m.ID != "a" || !strings.Contains(got, want) || len(got) > 600 {
			t.Errorf("%.80q: machine %q has the error %q, want %q", labels, m.ID, got, want)
		}
	}
}

func TestAnUnknownLabelOnlyWarns(t *testing.T) {
	for labels, want := range map[string]string{
		".ap=web":                          "change it to firebreak.app",
		"Firebreak.App=web":                "change it to firebreak.app",
		"firebrake.app=web":                "change it to firebreak.app",
		".prot=80":                         "change it to firebreak.port",
		".check_interval=1s":               "change it to firebreak.check.interval",
		".home-only=true":                  "change it to firebreak.home_only",
		".address=203.0.113.1":             "firebreak.address: no such label: want",
		".check=tcp .check.command=true":   "firebreak.check.command: no such label",
		".meta=x":                          "firebreak.meta: no such label",
		"." + strings.Repeat("\x1b", 1000): `label firebreak.\x1b`,
	} {
		m := machineOf(t, Config{}, withLabels(strings.Split(".app=web "+labels, " ")...))
		if sockets(m) != "a web [] [{http 32768 tcp}]" || !strings.Contains(m.Ignored, want) || len(m.Ignored) > 600 {
			t.Errorf("%.80q: got %s with the warning %q, want %q", labels, sockets(m), m.Ignored, want)
		}
	}
}

func TestAContainerThatIsSkippedNamesItsUnknownLabel(t *testing.T) {
	got := sockets(machineOf(t, Config{}, withLabels(".ap=web")))
	if !strings.Contains(got, "has no app name") || !strings.Contains(got, "firebreak.ap: no such label") {
		t.Errorf("got %s", got)
	}
}

func TestOnlyLabelsThatResembleOursCount(t *testing.T) {
	for key, want := range map[string]bool{
		"firebrake.app": true, "firebreak.anything": true, "firebreak": false, "firebase.app": false, "firebrake.team": false,
	} {
		if got := (Config{}).considers(map[string]string{key: "x"}); got != want {
			t.Errorf("a container with the label %s is considered: %v, want %v", key, got, want)
		}
	}
}

func TestWhereAContainerIsReached(t *testing.T) {
	const routed = `NetworkSettings.Networks.routed={"IPAddress": "198.51.100.2", "GlobalIPv6Address": "2001:db8::2"}`
	const onHost = `HostConfig.NetworkMode="host"`
	two := withPorts("80/tcp 192.0.2.1 1080", "81/tcp 192.0.2.2 1081", "82/tcp 0.0.0.0 1082")
	for _, c := range []struct {
		changes []string
		want    string
	}{
		{nil, "[] [{http 32768 tcp}]"},
		{[]string{withPorts("80/tcp :: 1080")}, "a: its address is IPv4, but its port 80 is not published for IPv4: run it with -p 0.0.0.0::80"},
		{[]string{withPorts("80/tcp  1080")}, "[] [{http 1080 tcp}]"},
		{[]string{withPorts("80/tcp 2001:db8::1 1080")}, "[2001:db8::1] [{http 1080 tcp}]"},
		{[]string{withPorts("80/tcp 127.0.0.1 1080")}, "[127.0.0.1] [{http 1080 tcp}]"},
		{[]string{withPorts("80/tcp 127.0.0.1 1080", "80/tcp 192.0.2.1 2080")}, "[192.0.2.1] [{http 2080 tcp}]"},
		{[]string{withPorts("22/tcp 127.0.0.1 1022", "80/tcp 0.0.0.0 1080")}, "[] [{http 1080 tcp}]"},
		{[]string{withPorts("443/tcp  1", "80/tcp  2", "53/udp  3", "9/sctp  4")},
			"[] [{http 2 tcp} {tcp-443 1 tcp} {udp-53 3 udp}]"},
		{[]string{withPorts("53/udp  53")}, "[] [{udp-53 53 udp}]"},
		{[]string{withPorts("53/udp  53"), withLabels(".app=a", ".check=tcp")}, "a check needs a TCP port"},
		{[]string{two}, "[192.0.2.1] [{http 1080 tcp} {tcp-82 1082 tcp}]"},
		{[]string{two, withLabels(".app=a", ".port=81")}, "[192.0.2.2] [{http 1081 tcp}]"},
		{[]string{two, withLabels(".app=a", ".port=80", ".port.b=81")}, "publish them on one address"},
		{[]string{withPorts("80/tcp  1", "81/tcp  2", "82/tcp  3"), withLabels(".app=a", ".port.b=80")},
			"[] [{http 2 tcp} {b 1 tcp}]"},
		{[]string{withLabels(".app=a", ".port.b=8080")}, "[] [{b 32768 tcp}]"},
		{[]string{onHost, withPorts(), withLabels(".app=a", ".port.b=9090")}, "[] [{http 8080 tcp} {b 9090 tcp}]"},
		{[]string{withPorts()}, "it publishes no port: run it with -p PORT or --network routed"},
		{[]string{routed}, "[198.51.100.2 2001:db8::2] [{http 8080 tcp}]"},
		{[]string{routed, withPorts("9090/tcp 0.0.0.0 ")}, "2001:db8::2] [{http 9090 tcp}]"},
		{[]string{withPorts("9090/tcp 0.0.0.0 ")}, "set the key 'docker.network' to the container's network"},
		{[]string{withPorts("80/tcp :: ", "80/tcp 0.0.0.0 1080")}, "[] [{http 1080 tcp}]"},
		{[]string{routed, withPorts()}, "2001:db8::2] [{http 8080 tcp} {tcp-9090 9090 tcp}]"},
		{[]string{routed, withLabels(".app=a", ".port=7")}, "2001:db8::2] [{http 7 tcp}]"},
		{[]string{onHost, withPorts()}, "[] [{http 8080 tcp} {tcp-9090 9090 tcp}]"},
		{[]string{onHost, withPorts(), "Config.ExposedPorts=null"}, "even if its image has EXPOSE: add the label firebreak.port=PORT"},
		{[]string{routed, withPorts(), "Config.ExposedPorts=null"}, "port is unknown: add the label firebreak.port=PORT"},
		{[]string{withPorts(), withLabels(".app=a", swarmTask+"=x")}, "create the service with --publish mode=host"},
		{[]string{withLabels(".app=a", swarmTask+"=x")}, "[] [{http 32768 tcp}]"},
	} {
		if got := sockets(machineOf(t, Config{Network: "routed"}, c.changes...)); !strings.Contains(got, c.want) {
			t.Errorf("%s:\n got %s\nwant %s", c.changes, got, c.want)
		}
	}
}

func TestWhichContainersOfComposeAreMachines(t *testing.T) {
	const noApp = "the container has no app name: add the label firebreak.app=NAME"
	image := []string{composeProject + "=shop", composeService + "=front"}
	service := func(more ...string) string {
		return withLabels(slices.Concat(image, []string{composeNumber + "=1", composeOneOff + "=False"}, more)...)
	}
	for name, c := range map[string]struct {
		compose bool
		changes []string
		want    string // app or error
	}{
		"a service":               {true, []string{service()}, "shop-front"},
		"with an app":             {true, []string{service(".app=web")}, "web"},
		"unpublished":             {true, []string{service(), withPorts()}, ""},
		"published for this host": {true, []string{service(), withPorts("5432/tcp 127.0.0.1 5432")}, ""},
		"opted out":               {true, []string{service(".enable=false", ".typo=1")}, ""},
		"compose run":             {true, []string{service(".app=web", composeOneOff+"=True")}, ""},
		"only built by Compose":   {true, []string{withLabels(image...)}, ""},
		"Compose is off":          {false, []string{service()}, ""},
		"opted in":                {false, []string{service(".enable=true")}, "shop-front"},
		"no app":                  {true, []string{withLabels(".weight=2")}, noApp},
	} {
		m := machineOf(t, Config{Compose: c.compose, Network: "bridge"}, c.changes...)
		got := m.App
		if m.Err != nil {
			got = m.Err.Error()
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestAPausedContainerFailsWithoutItsCheck(t *testing.T) {
	m := machineOf(t, Config{}, `State.Status="paused"`, withLabels(".app=web", ".check=tcp"))
	if m.Check != (check.Check{}) || m.Health != worker.Failing {
		t.Errorf("check %+v, health %v", m.Check, m.Health)
	}
}

// FuzzLabels holds that no label runs a command, gives an address, or names a port of another
// container.
func FuzzLabels(f *testing.F) {
	f.Add("check", "http:/healthz", "check.interval", "1s")
	f.Add("port.admin", "8080", "tags", "a,b")
	f.Fuzz(func(t *testing.T, key1, value1, key2, value2 string) {
		m := machineOf(t, Config{}, withLabels(".app=web", "."+key1+"="+value1, "."+key2+"="+value2))
		if m.Check.Kind == check.Command || m.Check.Command != "" || m.Check.Validate() != nil || m.Addresses != nil {
			t.Errorf("%+v", m)
		}
		if slices.ContainsFunc(m.Services, func(s worker.Service) bool { return s.Port != 32768 }) {
			t.Errorf("services %v", m.Services)
		}
	})
}
