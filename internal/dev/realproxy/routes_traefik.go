package realproxy

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/proxyconfig"
)

var traefikSettings = Settings{
	Ext:    "yml",
	Header: "headers:\n  customResponseHeaders:\n    X-Setting: \"yes\"\n",
	Broken: "headers:\n  noSuchKey: true\n",
}

func (s *setup) traefikRoutes() {
	r := s.Routes
	dynamic := filepath.Join(s.dir, "dynamic")
	s.err = errors.Join(s.err, os.MkdirAll(dynamic, 0o700))
	static := proxyconfig.TraefikStatic(proxyconfig.Traefik{
		HTTP: r.HTTP, HTTPS: r.HTTPS, Private: r.Private, ACME: r.ACME, Directory: dynamic, Storage: filepath.Join(s.dir, "acme.json"),
		Balancers: backend.Proxy(r).Balancers(), Lifetime: backend.Proxy(r).Lifetime(), Health: r.Health, Count: backend.Proxy(r).CountAt(),
	})
	if s.cfg.AccessLog {
		static += "accessLog: {filePath: " + s.AccessLog() + "}\n"
	}
	s.args = []string{"--configFile=" + s.write("traefik.yml", static)}
	s.env = []string{proxyconfig.TraefikEnvironment}
	file := s.write("dynamic/firebreak.yml", "")
	s.templates = []config.Template{{
		From: s.write("routes.tmpl", s.example("traefik-routes")), To: file,
		Check: command("sh", s.write("check.sh", s.example("traefik-check")), s.program) + " {} " + command(file),
	}}
}
