package docker

import (
	"fmt"
	"strings"
	"testing"
)

func TestARouteNeverLeadsToAGuessedPort(t *testing.T) {
	one := withPorts("3000/tcp 0.0.0.0 2", "3000/tcp :: 2", "3000/udp  2")
	two := withPorts("22/tcp  1", "3000/tcp  2")
	const ask = "(the container has 22, 3000): add the label firebreak.port=PORT"
	for _, c := range []struct{ ports, labels, want, warning string }{
		{one, ".route=a.example,b.example/api", "[a.example b.example/api] {http 2 tcp}", ""},
		{two, ".weight=1", "[] {http 1 tcp}", ""},
		{two, ".route= .protocol=", "[] {http 1 tcp}", ""}, // these clear the labels of an image
		{two, ".meta.routes=a.example .meta.firebreak.routes=a.example", "[] {http 1 tcp}", ""},
		{two, ".route=a.example", "[] {http 1 tcp}", ask},
		{two, ".route=a.example .port=3000", "[a.example] {http 2 tcp}", ""},
		{two, ".route.http=a.example", "[] {http 1 tcp}", ask},
		{two, ".route=a.example .port.web=3000 .route.web=b.example", "[b.example=web] {http 1 tcp}", ask},
		{withPorts("22/tcp  1", "3000/tcp 127.0.0.1 2"), ".route=a.example", "[] {http 1 tcp}", ask},
		{one, ".route=a.example .port.metrics=3000", "[] {metrics 2 tcp}", "firebreak.port=PORT"},
	} {
		m := machineOf(t, Config{}, c.ports, withLabels(strings.Fields(".app=git "+c.labels)...))
		must(t, m.Err)
		got := fmt.Sprint(m.Routes, m.Services[0])
		if got != c.want || !strings.Contains(m.RefusedRoutes, c.warning) || c.warning == "" && m.RefusedRoutes != "" || m.Ignored != "" {
			t.Errorf("%s: got %s with the warnings %q and %q", c.labels, got, m.RefusedRoutes, m.Ignored)
		}
	}
}

func TestLabelsSetTheProtocolsOfTCPPorts(t *testing.T) {
	for labels, want := range map[string]string{
		".protocol=HTTPS .check=https:/":   "[{http 32768 https}] ",
		".protocol.api=h2c":                "[{http 32768 tcp}] label firebreak.protocol.api: the container has no such service",
		".protocol.api=h2c .port.api=8080": "[{api 32768 h2c}] ",
		".protocol=udp":                    "[{http 32768 tcp}] label firebreak.protocol: the port is tcp",
	} {
		m := machineOf(t, Config{}, withLabels(strings.Fields(".app=web "+labels)...))
		if got := fmt.Sprint(m.Services, " ", m.Ignored); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %s, %v", labels, got, m.Err)
		}
	}
}

func TestAGuessAmongSeveralPortsIsNamed(t *testing.T) {
	two := withPorts("22/tcp  1", "3000/tcp  2")
	for _, c := range []struct{ ports, labels, want string }{
		{two, "", "port 22, which is a guess, because it also has 3000: to choose, add the label firebreak.port=PORT"},
		{two, ".port=3000", ""},
		{two, ".port.ssh=22", ""},
		{withPorts("22/tcp 127.0.0.1 1", "3000/tcp  2"), "", "port 3000, which is a guess, because it also has 22"},
		{withPorts("22/tcp  1", "80/tcp  2", "90/tcp  3"), ".port.ssh=22", "port 80, which is a guess, because it also has 90:"},
		{withPorts("3000/tcp 0.0.0.0 2", "3000/tcp :: 2", "53/udp  3"), "", ""},
	} {
		m := machineOf(t, Config{}, c.ports, withLabels(strings.Fields(".app=git "+c.labels)...))
		must(t, m.Err)
		if !strings.Contains(m.Guess, c.want) || c.want == "" && m.Guess != "" || m.Ignored != "" {
			t.Errorf("%s %s: got %q and the alarm %q", c.ports, c.labels, m.Guess, m.Ignored)
		}
	}
}
