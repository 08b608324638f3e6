package realproxy

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
)

// routeKinds are the proxies that serve routes, with their shipped files KIND-routes.
var routeKinds = map[Kind]struct {
	prepare  func(*setup)
	settings Settings
}{
	Caddy:   {(*setup).caddyRoutes, caddySettings},
	Envoy:   {(*setup).envoyRoutes, envoySettings},
	HAProxy: {(*setup).haproxyRoutes, haproxySettings},
	Nginx:   {(*setup).nginxRoutes, nginxSettings},
	Traefik: {(*setup).traefikRoutes, traefikSettings},
}

// RouteKinds returns the kinds that Config.Routes can name, sorted.
func RouteKinds() []Kind { return slices.Sorted(maps.Keys(routeKinds)) }

// Settings are samples of a route's settings file, in the language of one proxy.
type Settings struct {
	Ext    string // of the file's name, without the dot
	Header string // adds the response header "X-Setting: yes"
	Broken string // the proxy cannot use it
}

// Settings returns the samples for one of RouteKinds.
func (k Kind) Settings() Settings { return routeKinds[k].settings }

// prepareRoutes fills in the empty addresses and directories of h.Routes.
func (h *Host) prepareRoutes() error {
	r := &h.Routes
	if _, known := routeKinds[Kind(r.Kind)]; !known {
		return fmt.Errorf("proxy %q serves no routes: want one of %v", r.Kind, RouteKinds())
	}
	r.Certificates = cmp.Or(r.Certificates, filepath.Join(h.Dir, "certificates"))
	r.Settings = cmp.Or(r.Settings, filepath.Join(h.Dir, "settings"))
	err := errors.Join(os.MkdirAll(r.Certificates, 0o700), os.MkdirAll(r.Settings, 0o700))
	switch Kind(r.Kind) {
	case Envoy:
	case HAProxy:
		r.Count = cmp.Or(r.Count, filepath.Join(h.Dir, "count.sock"))
	default:
		err = errors.Join(err, pick(&r.Count))
	}
	if h.cfg.PrivateOnly {
		return err
	}
	return errors.Join(err, pick(&r.HTTP), pick(&r.HTTPS), pick(&r.Health))
}

// AccessLog returns the file for Config.AccessLog. That of Caddy has only the site OwnCaddySite, and that of HAProxy has
// its other output too.
func (h *Host) AccessLog() string {
	if Kind(h.Routes.Kind) == HAProxy {
		return filepath.Join(h.Dir, h.Routes.Kind, "log")
	}
	return filepath.Join(h.Dir, h.Routes.Kind, "access.log")
}

// ProxyPID returns the main process of the first proxy.
func (h *Host) ProxyPID() int { return h.proxies[0].pid }
