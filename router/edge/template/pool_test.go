package template

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
)

func TestThePoolOfARouteHasOnlyTheMachinesThatNameItsHost(t *testing.T) {
	const text = `{{range $r := routes}}{{range pools}}{{if eq .Name $r.Pool}}{{$r}}={{.Host}}{{.Endpoints}} {{end}}{{end}}{{end}}`
	p := newRouteProxy(t, text, 0)
	hour := int64(0)
	want := func(text string) {
		t.Helper()
		routertest.Eventually(t, text, func() string {
			hour++
			_ = p.update(hour) // the text shows a failure
			return read(p.path("proxy"))
		})
	}
	production := claiming("iad", "10.0.0.1", "web.test", "www.test")
	p.set("web", production, claiming("iad", "10.0.0.2", "staging.test"))
	want("staging.test=staging.test[10.0.0.2:80] web.test=web.test[10.0.0.1:80] www.test=www.test[10.0.0.1:80] ")
	p.set("web", production, claiming("iad", "10.0.0.3"))
	want("web.test=web.test[10.0.0.1:80] www.test=www.test[10.0.0.1:80] ")

	// Staging abroad does not change the pool of a healthy home.
	p.set("web", production, claiming("ams", "10.0.1.1", "web.test"), claiming("ams", "10.0.1.2", "beta.test"))
	want("beta.test=beta.test[10.0.1.2:80] web.test=web.test[10.0.0.1:80] www.test=www.test[10.0.0.1:80] ")
}
