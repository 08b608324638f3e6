package docker

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

func TestThePortsOfTheHostAreFixedPublishedOrForeign(t *testing.T) {
	const machine, other = `{"firebreak.app":"web"}`, `{}`
	for _, tc := range []struct {
		name, labels, inside, asked, got, state string
		podman                                  bool
		fixed, published, foreign               string
	}{
		{name: "random", labels: machine, inside: "8080/tcp", got: "40000", published: "tcp/40000"},
		{name: "port 0", labels: machine, inside: "53/udp", asked: "0", got: "40000", published: "udp/40000"},
		{name: "no machine", labels: other, inside: "8080/tcp", got: "40000", foreign: "tcp/40000"},
		{name: "disabled", labels: `{"firebreak.enable":"false"}`, inside: "8080/tcp", got: "40000", foreign: "tcp/40000"},
		{name: "fixed", labels: machine, inside: "8080/tcp", asked: "40000", got: "40000", fixed: "tcp/40000"},
		{name: "range", labels: machine, inside: "8080/tcp", asked: "40000-40010", got: "40010", fixed: "tcp/40000-40010"},
		{name: "stopped", labels: other, inside: "51820/udp", asked: "51820", got: "51820", state: "exited", fixed: "udp/51820"},
		{name: "stopped and random", labels: other, inside: "8080/tcp", got: "40000", state: "exited"},
		{name: "another protocol", labels: machine, inside: "8080/sctp", got: "40000"},
		{name: "Podman, random", podman: true, labels: machine, inside: "8080/tcp", asked: "40000", got: "40000", published: "tcp/40000"},
		{name: "Podman, low", podman: true, labels: machine, inside: "8080/tcp", asked: "443", got: "443", fixed: "tcp/443"},
		{name: "Podman, as inside", podman: true, labels: machine, inside: "51820/udp", asked: "51820", got: "51820", fixed: "udp/51820"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFake(t)
				f.podman = tc.podman
				changes := []string{
					"Config.Labels=" + tc.labels,
					`HostConfig.PortBindings={"` + tc.inside + `":[{"HostPort":"` + tc.asked + `"}]}`,
					`NetworkSettings.Ports={"` + tc.inside + `":[{"HostIp":"0.0.0.0","HostPort":"` + tc.got + `"}]}`,
				}
				if tc.state != "" {
					changes = append(changes, `State.Status="`+tc.state+`"`)
				}
				f.start("one", changes...)
				f.start("broken")
				f.answers["id-broken"] = http.StatusBadGateway
				reader := PortReader{client: &client{transport: f}}
				want := HostPorts{strings.Fields(tc.fixed), strings.Fields(tc.published), strings.Fields(tc.foreign)}
				for range 2 { // the second time, it knows the container
					got, err := reader.Read(t.Context())
					must(t, err)
					if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); diff != "" {
						t.Errorf("ports (-want +got):\n%s", diff)
					}
				}
			})
		})
	}
}
