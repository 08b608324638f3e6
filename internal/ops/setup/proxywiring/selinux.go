package proxywiring

import "strings"

// connectBooleans names the boolean without which SELinux lets a proxy connect to only a few ports. The
// rpm of Caddy runs in the domain of web servers.
var connectBooleans = map[string]string{
	"nginx": "httpd_can_network_connect", "caddy": "httpd_can_network_connect", "haproxy": "haproxy_connect_any",
}

const selinuxDir = "/sys/fs/selinux"

func (p *Plan) enforcesSELinux() bool {
	return strings.HasPrefix(read(p.layout.SystemPath(selinuxDir, "enforce")), "1")
}

// warnOfSELinux only warns, because a local policy may allow the connections in another way.
func (p *Plan) warnOfSELinux() {
	kind := p.Edge.Proxy.Kind
	name := connectBooleans[kind]
	if name == "" || !p.enforcesSELinux() {
		return
	}
	if strings.HasPrefix(read(p.layout.SystemPath(selinuxDir, "booleans", name)), "0") { // the present value, and then the pending one
		p.Warnings = append(p.Warnings, "SELinux may forbid "+kind+" to connect to machines, so that every route fails: "+
			"run 'setsebool -P "+name+" 1'")
	}
}
