package realproxy

var nginxSettings = Settings{Ext: "conf", Header: "add_header X-Setting yes;\n", Broken: "auth_basik shop;\n"}

func (s *setup) nginxRoutes() {
	s.nginx()
	s.templates[0].From = s.write("nginx.conf.tmpl", s.example("nginx-routes"))
}
