package realproxy

import (
	"cmp"
	"errors"
	"fmt"
	"net"

	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

var caddySettings = Settings{Ext: "caddy", Header: "header X-Setting yes\n", Broken: "no_such_directive yes\n"}

// OwnCaddySite is the host of a site that answers 204, with Config.AccessLog.
const OwnCaddySite = "own.test"

// caddyfile leaves room for a test's own sites, in files NAME.site, and for options of all servers, in files
// NAME.options. The sites ask no public CA.
const caddyfile = `{
	admin %[1]s {
		origins %[1]s
	}
	http_port %s
	https_port %s
	local_certs
	skip_install_trust
	servers {
		protocols h1 h2 h2c
		import *.options
	}
}
import *.site
import firebreak*.caddy
`

func (s *setup) caddyRoutes() {
	var admin string
	s.err = errors.Join(s.err, pick(&admin))
	_, httpPort, _ := net.SplitHostPort(s.Routes.HTTP)
	_, httpsPort, _ := net.SplitHostPort(s.Routes.HTTPS)
	file := s.write("Caddyfile", fmt.Sprintf(caddyfile, admin, cmp.Or(httpPort, "80"), cmp.Or(httpsPort, "443")))
	if s.cfg.AccessLog {
		s.write("own.site", fmt.Sprintf("http://%s {\n\tlog {\n\t\toutput file %s\n\t}\n\trespond 204\n}\n", OwnCaddySite, s.AccessLog()))
	}
	s.args = []string{"run", "--config", file}
	s.env = []string{"XDG_CONFIG_HOME=" + s.dir, "XDG_DATA_HOME=" + s.dir}
	s.ready = s.listens(admin)
	run := func(verb string) string { return command("env", s.env[0], s.env[1], s.program, verb, "--config", file) }
	s.templates = []config.Template{{
		From: s.write("routes.tmpl", s.example("caddy-routes")), To: s.write("firebreak.caddy", "# No routes yet.\n"),
		Check: run("validate"), Reload: run("reload"),
	}}
}
