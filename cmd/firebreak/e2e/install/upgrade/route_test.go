//go:build integration

package upgrade

import (
	"testing"

	"github.com/firebreak-dev/firebreak/router/edge/proxyconfig"
)

func (m *mixed) publishRouted(r release) {
	m.t.Helper()
	m.run("1 changed", r, "machine", "publish", "m1", "--app", "web", "--address", "127.0.0.2", "--port", "http=81",
		"--route", "shop.example", "--socket", m.Socket(m.w1))
}

// An edge reads the package's templates at once, and is restarted later.
func TestThePreviousReleaseRendersTheNewVersionsOfItsExamples(t *testing.T) {
	previous, this := releases(t)
	t.Parallel()
	m := start(t, previous)
	m.publishRouted(this)
	for _, name := range []string{"nginx", "haproxy", "traefik", "envoy-clusters"} {
		text, _ := proxyconfig.Text(name)
		m.renders("127.0.0.2", previous, text, "--apps", "web")
	}
}

func TestRoutesPassThroughProcessesOfThePreviousRelease(t *testing.T) {
	previous, this := releases(t)
	t.Parallel()
	m := start(t, previous)
	m.publishRouted(this)
	const routes = "{{range routes}}{{.Host}} {{.Endpoints}}{{end}}"
	for _, router := range []release{previous, this} {
		m.restart(router, m.router)
		for _, edge := range []release{this, previous} {
			m.renders("shop.example [127.0.0.2:81]", edge, routes)
		}
	}
}
