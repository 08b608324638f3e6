//go:build integration

package routes

import (
	"errors"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

func TestNginxTakesLargeResponseHeadersAndTheUsersOwnHeaders(t *testing.T) {
	w := newWorld(t, real.Config{})
	f := w.startFront(t, realproxy.Nginx)
	for _, protocol := range []string{"http", "h2c"} {
		host := protocol + "." + plain
		w.publish(t, home, startMachine(t, protocol, protocol, host))
		f.http.await(t, request{host: host, target: "/" + strings.Repeat("X", 6000)}, protocol) // a header repeats the target
	}
	r := request{host: "http." + plain}
	writeFile(t, f.Routes.Settings, r.host+".conf", "proxy_set_header Host own.test;\nproxy_set_header X-Forwarded-Proto https;\n")
	harness.Await(t, "the headers of the settings replace the defaults", func() error {
		a := f.http.send(r)
		return errors.Join(
			oneOf("Host", a.Get("Got-Host"), "own.test"),
			oneOf("X-Forwarded-Proto", strings.Join(a.Values("Got-Proto"), ","), "https"),
			oneOf("X-Forwarded-For", a.Get("Got-For"), "127.0.0.1"),
		)
	})
}
