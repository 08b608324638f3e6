//go:build integration

package upgrade

import "testing"

func TestRoutesPassThroughProcessesOfThePreviousRelease(t *testing.T) {
	previous, this := releases(t)
	t.Parallel()
	m := start(t, previous)
	m.run("1 changed", this, "machine", "publish", "m1", "--app", "web", "--address", "127.0.0.2", "--port", "http=81",
		"--route", "shop.example", "--socket", m.Socket(m.w1))
	const routes = "{{range routes}}{{.Host}} {{.Endpoints}}{{end}}"
	for _, router := range []release{previous, this} {
		m.restart(router, m.router)
		for _, edge := range []release{this, previous} {
			m.renders("shop.example [127.0.0.2:81]", edge, routes)
		}
	}
}
