package realproxy

import (
	"path/filepath"

	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

var haproxySettings = Settings{Ext: "cfg", Header: "http-response set-header X-Setting yes\n", Broken: "http-request oth\n"}

func (s *setup) haproxyRoutes() {
	var own string // HAProxy does not start without a listener
	if s.err = pick(&own); s.err != nil {
		return
	}
	global := ""
	if s.cfg.AccessLog {
		global = "global\n  log stdout format raw local0\n"
	}
	main := s.write("haproxy.cfg", global+"defaults\n  mode http\n  timeout client 1m\nfrontend own\n  bind "+own+"\n")
	routes := s.write("routes.cfg", "")
	s.pidFile = filepath.Join(s.dir, "pid")
	s.args = []string{"-W", "-db", "-n", maxConnections, "-f", main, "-f", routes, "-p", s.pidFile}
	s.templates = []config.Template{{
		From: s.write("routes.cfg.tmpl", s.example("haproxy-routes")), To: routes,
		Check: command(s.program, "-c", "-f", main, "-f", routes), Reload: s.reload("USR2"),
	}}
}
