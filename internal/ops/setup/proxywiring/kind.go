package proxywiring

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/router/edge/proxyconfig"
)

// kind holds what differs between the proxies.
type kind struct {
	unit     string
	install  string // tells the user how to get the program
	template string // a file in shareDir
	output   string // where the template goes, unless prepare picks another directory
	empty    string // the output before the edge's first run
	static   string // the main configuration, if Apply writes that and the unit

	// prepare checks what only this proxy needs, and completes the plan.
	prepare func(*Plan, context.Context) error
}

const (
	haproxyConfig = "/etc/haproxy/haproxy.cfg"
	haproxyDir    = "/etc/haproxy/firebreak.d"
	haproxyDropIn = unitDir + "/haproxy.service.d/firebreak.conf"

	noRoutes = "# Firebreak's edge writes the routes here.\n"
)

var kinds = map[string]kind{
	"caddy": {
		unit: "caddy", install: installCaddy,
		template: "caddy-routes.Caddyfile.tmpl", output: caddyOutput, empty: noRoutes,
		prepare: (*Plan).prepareCaddy,
	},
	"traefik": {
		unit: "traefik", install: "put Traefik 3 from https://github.com/traefik/traefik/releases in /usr/local/bin",
		template: "traefik-routes.yml.tmpl", output: "/etc/traefik/dynamic/firebreak-routes.yml", empty: noRoutes,
		static: "/etc/traefik/traefik.yml", prepare: (*Plan).prepareTraefik,
	},
	"nginx": {
		unit: "nginx", install: "run 'apt install nginx'",
		template: "nginx-routes.conf.tmpl", output: "/etc/nginx/conf.d/zz-firebreak.conf", empty: noRoutes,
		prepare: (*Plan).prepareNginx,
	},
	"haproxy": {
		unit: "haproxy", install: "run 'apt install haproxy'",
		template: "haproxy-routes.cfg.tmpl", output: haproxyDir + "/firebreak-routes.cfg", empty: noRoutes,
		prepare: (*Plan).prepareHAProxy,
	},
	"envoy": { // Envoy cannot include a file, so this one runs beside any that the user has
		unit: "firebreak-envoy", install: "put envoy from https://github.com/envoyproxy/envoy/releases in /usr/local/bin",
		template: "envoy-routes.yaml.tmpl", output: "/etc/envoy/firebreak-listeners.yaml", empty: "resources: []\n",
		static: "/etc/envoy/firebreak.yaml", prepare: (*Plan).prepareEnvoy,
	},
}

func (k kind) unitFile() string { return unitDir + "/" + k.unit + ".service" }

// prepareNginx has nginx read the routes last, so that the user's own names and default site win.
func (p *Plan) prepareNginx(ctx context.Context) error {
	if err := p.checkUnit(ctx, "nginx"); err != nil {
		return err
	}
	p.template.Check = "nginx -t"
	p.precheck = p.template.Check
	p.template.Reload = p.signal("HUP")
	main := p.layout.SystemPath(nginxConfig)
	for _, dir := range []string{"sites-enabled", "conf.d"} {
		if regexp.MustCompile(`(?m)^[^#\n]*\binclude\s+\S*` + regexp.QuoteMeta(dir+"/*")).MatchString(read(main)) {
			p.template.To = p.layout.SystemPath("/etc/nginx", dir, "zz-firebreak.conf")
			return nil
		}
	}
	return fmt.Errorf("nginx would not read the routes: add 'include /etc/nginx/conf.d/*.conf;' at the end of the http block in %s", main)
}

var (
	haproxyBind      = regexp.MustCompile(`(?m)^\s*bind\s+(\S+)`)
	haproxyOtherFile = regexp.MustCompile(`(?m)^\s*CONFIG=`)
)

func (p *Plan) prepareHAProxy(ctx context.Context) error {
	if err := p.checkUnit(ctx, "-f $CONFIG"); err != nil {
		return err
	}
	main := p.layout.SystemPath(haproxyConfig)
	for _, file := range []string{"/etc/default/haproxy", "/etc/sysconfig/haproxy"} {
		if haproxyOtherFile.MatchString(read(p.layout.SystemPath(file))) {
			return fmt.Errorf("HAProxy would not read the routes: remove CONFIG from %s, and keep your configuration in %s", file, main)
		}
	}
	for _, bind := range haproxyBind.FindAllStringSubmatch(read(main), -1) {
		for address := range strings.SplitSeq(bind[1], ",") {
			if collides(p.Edge.Proxy, address) {
				return fmt.Errorf("%s binds %s, so HAProxy would split the requests between that frontend and the routes: "+
					"give that frontend another port", main, address)
			}
		}
	}
	files := main + " -f " + p.layout.SystemPath(haproxyDir)
	p.template.Check = "haproxy -c -f " + files
	p.precheck = "haproxy -c -f " + main + " || [ $? = 2 ]" // 2 means that it has no listener
	p.template.Reload = p.signal("USR2")
	p.files[haproxyDropIn] = "[Service]\nEnvironment=\"CONFIG=" + files + "\"\n"
	return nil
}

func (p *Plan) prepareEnvoy(context.Context) error {
	if p.Edge.XDS.Listen == "" {
		return fmt.Errorf("envoy learns routes by xDS: set xds.listen = \"127.0.0.1:7701\" in %s", p.layout.ConfigFile(config.RoleEdge))
	}
	p.files[p.kind.static], _ = proxyconfig.Text("envoy-bootstrap")
	p.addUnit("exec", "-c "+p.kind.static+" --disable-hot-restart --log-level warn")
	return nil
}

// signal returns the command that reloads nginx or HAProxy.
func (p *Plan) signal(name string) string {
	return fmt.Sprintf("sh %s %s %s", p.layout.SystemPath(shareDir, "reload.sh"), name, p.layout.SystemPath("/run", p.kind.unit+".pid"))
}
