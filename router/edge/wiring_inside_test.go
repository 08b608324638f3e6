package edge

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/router/edge/template"
)

func TestRoutesAreLostOnlyInASetUpOfJoin(t *testing.T) {
	const (
		caddyUnit = "{ path=/usr/bin/caddy ; argv[]=/usr/bin/caddy run --environ --config /etc/caddy/Caddyfile ; ignore_errors=no }"
		nginxUnit = "{ path=/usr/sbin/nginx ; argv[]=/usr/sbin/nginx -g daemon on; master_process on; ; ignore_errors=no }"
	)
	caddy := wirings[0]
	nginx := wirings[2]
	for name, c := range map[string]struct {
		wiring
		unit, text, otherReload, missing string
		want                             string // in the alarm; empty for none
	}{
		"replaced Caddyfile":    {wiring: caddy, unit: caddyUnit, want: "firebreak join --proxy caddy"},
		"replaced nginx.conf":   {wiring: nginx, unit: nginxUnit, text: "include *.types;", want: "zz-firebreak*.conf;"},
		"nginx names its file":  {wiring: nginx, unit: "nginx -c /etc/nginx/nginx.conf ;", want: "zz-firebreak*.conf;"},
		"import is there":       {wiring: caddy, unit: caddyUnit, text: "import *.caddy"},
		"include is there":      {wiring: nginx, unit: nginxUnit, text: "include sites-enabled/*;"},
		"import of a variable":  {wiring: caddy, unit: caddyUnit, text: "import {$ROUTES}"},
		"set up by hand":        {wiring: caddy, unit: caddyUnit, missing: joinDropIn},
		"no Caddyfile":          {wiring: caddy, unit: caddyUnit, missing: caddy.main},
		"no output yet":         {wiring: nginx, unit: nginxUnit, missing: nginx.output},
		"no systemd":            {wiring: caddy, unit: caddyUnit, missing: "/bin/systemctl"},
		"own reload":            {wiring: caddy, unit: caddyUnit, otherReload: "push-to-api"},
		"Caddy from JSON":       {wiring: caddy, unit: "caddy run --config /etc/caddy/Caddyfile.json ;"},
		"Caddy from its API":    {wiring: caddy, unit: "caddy run --resume --config /etc/caddy/Caddyfile ;"},
		"nginx with other file": {wiring: nginx, unit: "/usr/sbin/nginx -c /srv/nginx.conf ;"},
		"other build of nginx":  {wiring: nginx, unit: "/opt/nginx/sbin/nginx ;"},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			t.Setenv("PATH", root+"/bin")
			files := map[string]string{joinDropIn: "", c.main: c.text, c.output: "", "/bin/systemctl": "#!/bin/sh\necho '" + c.unit + "'\n"}
			delete(files, c.missing)
			for path, text := range files {
				if err := cmp.Or(os.MkdirAll(filepath.Dir(root+path), 0o700), os.WriteFile(root+path, []byte(text), 0o700)); err != nil {
					t.Fatal(err)
				}
			}
			e := &Edge{}
			e.cfg.Proxy.Kind = c.proxy
			e.cfg.Templates = []template.Spec{{To: root + c.output, Reload: cmp.Or(c.otherReload, c.reload)}}
			got := ""
			if finding := e.findLostRoutes(t.Context()); finding != nil {
				got = finding.Text
			}
			if (got == "") != (c.want == "") || !strings.Contains(got, c.want) || strings.Contains(got, "--proxy nginx") {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
