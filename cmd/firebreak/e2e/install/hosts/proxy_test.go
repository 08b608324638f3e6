//go:build idle

package hosts

import (
	"fmt"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
)

// isPackaged reports whether the hosts have Debian's package of a proxy.
func isPackaged(kind string) bool { return kind != "traefik" && kind != "envoy" }

// tryProxy wires up a proxy on the host of fra, which still has the user's certificate.
func (s *site) tryProxy(kind string) {
	h := s.fra.Host
	if isPackaged(kind) {
		run(s.t, h, "systemctl enable --now "+kind)
	} else {
		s.upload(h, repository+".tools/"+kind, "/usr/bin/"+kind)
		run(s.t, h, "chmod 755 /usr/bin/"+kind)
	}
	acme := "off"
	if kind == "traefik" {
		acme = acmeDirectory
	}
	s.joinProxy(h, "fra", "umask 077; "+strings.Replace(s.guide.join, "caddy", kind, 1), acme)
	if kind == "nginx" { // the first new edge since edge-iad has its login
		s.await(s.first, "firebreak status 2>&1 || true", "Route waits for its settings")
		for name := range strings.FieldsSeq(run(s.t, s.iad.region.edge, "cd /etc/firebreak/routes && ls *.caddy")) {
			run(s.t, h, "echo '# none here' >/etc/firebreak/routes/"+strings.TrimSuffix(name, ".caddy")+".conf")
		}
	}
	s.routesAt(s.fra.region, s.wildcard.cert)
	s.paste(h, "firebreak join --proxy "+kind+" --private --acme "+acme)
	s.callFromFra()
	must(s.t, h.Reboot(s.t.Context()))
	s.routesAt(s.fra.region, s.wildcard.cert)
	s.callFromFra()
	s.checkDatabaseIsPrivate(h)
	s.leaveProxy(kind)
}

// addRoutesToExample sets up the edge of fra as the guide to edges does, and adds routes without a token.
func (s *site) addRoutesToExample() {
	s.joinEdge(s.fra.region)
	s.paste(s.fra.Host, "firebreak join --proxy nginx --acme off")
	s.routesAt(s.fra.region, s.wildcard.cert)
	s.await(s.first, "curl -H 'Host: api.anything' http://"+s.fra.region.proxy(), "api iad/")
}

// leaveProxy takes the edge of fra out, checks that nothing of it is left, and stops its proxy.
func (s *site) leaveProxy(kind string) {
	h := s.fra.Host
	s.t.Log(s.paste(h, s.guide.leave+" 2>&1"))
	poll.Until(s.t, kind+" serves no route", func() error {
		request := judge.Request{Client: overTLS(shopName, s.wildcard.cert)}
		if m, _, _ := request.Do(s.t.Context(), h.IP+":443", "shop"); m.App != "" {
			return fmt.Errorf("%v answers", m)
		}
		return nil
	})
	left := run(s.t, h, `
		grep -rils -e firebreak -e 'PRIVATE KEY' /etc/`+kind+` || true
		grep -rl 'join --proxy' /etc/systemd/system || true
		{ ip address; ip rule; iptables -S; } | grep -e 169.254.77.1 -e FIREBREAK || true`)
	if left != "" {
		s.t.Errorf("leave has left:\n%s", left)
	}
	if isPackaged(kind) {
		run(s.t, h, "for verb in is-active restart 'disable --now'; do systemctl $verb "+kind+"; done")
	}
}
