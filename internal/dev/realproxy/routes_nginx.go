package realproxy

import (
	"errors"
	"os"
)

var nginxSettings = Settings{Ext: "conf", Header: "add_header X-Setting yes;\n", Broken: "auth_basik shop;\n"}

func (s *setup) nginxRoutes() {
	s.err = errors.Join(s.err, os.Chmod(s.Dir, 0o711), os.Chmod(s.dir, 0o711)) // the workers look whether the edge runs
	s.nginx()
	s.templates[0].From = s.write("nginx.conf.tmpl", s.example("nginx-routes"))
}
