package template

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/renameio/v2"

	"github.com/firebreak-dev/firebreak/router/edge/internal/proxycount"
)

// Counting says how the proxy lets the edge count its requests, as templates see it. It is constant once its
// rendering has ended.
type Counting struct {
	Address string // as proxy.count
	Key     string // the secret that each log line must have

	pass       *pass
	link       string                       // empty until Alive is called
	nginxLevel *string                      // nil until NginxLevel is called
	targets    map[string]proxycount.Target // by their names in the proxy's configuration
	obstacle   string                       // why requests are not counted nevertheless, with the remedy
}

// counting returns nil if the edge counts no requests.
func (p *pass) counting() *Counting {
	cfg := p.inputs.cfg
	if p.count == nil && cfg.CountKey != "" && p.inputs.to != Stdout {
		p.count = &Counting{Address: cfg.Proxy.CountAt(), Key: cfg.CountKey, pass: p, targets: map[string]proxycount.Target{}}
	}
	return p.count
}

// counted notes that the proxy reports an app's requests under a name, and returns that name. It has no effect
// before the template has called counting.
func (p *pass) counted(name string, app any) string {
	if p.count != nil {
		p.count.targets[name] = proxycount.Target{App: raw(app)}
	}
	return name
}

func (c *Counting) obstruct(format string, args ...any) {
	c.obstacle = cmp.Or(c.obstacle, fmt.Sprintf(format, args...))
}

func aliveLinkOf(to string) string { return beside(to, ".edge") }

// Alive returns a path that exists only while the edge runs. nginx and Caddy must log to the edge only then, because
// they write an error for a line that nobody receives. It is a link into /proc, so it also ends with a killed edge.
func (c *Counting) Alive() string {
	if c.link != "" {
		return c.link
	}
	link := aliveLinkOf(c.pass.inputs.to)
	c.link = link
	self := fmt.Sprintf("/proc/%d", os.Getpid())
	if target, _ := os.Readlink(link); target != self {
		if err := renameio.Symlink(self, link); err != nil {
			c.obstruct("cannot tell its proxy that it runs: %v: let it write to %s", err, filepath.Dir(link))
		}
	}
	if mounts, _ := os.ReadFile("/proc/mounts"); strings.Contains(string(mounts), "hidepid=") {
		c.obstruct("its proxy may not see that it runs: mount /proc without hidepid, and restart the edge")
	}
	return link
}

// ClosedApps returns the apps with a closed route, sorted.
func (c *Counting) ClosedApps() (apps []string, err error) {
	sites, err := c.pass.sites()
	for _, s := range sites {
		for _, r := range s.Parts {
			if r.Closed {
				apps = append(apps, r.App)
			}
		}
	}
	slices.Sort(apps)
	return slices.Compact(apps), err
}

// Counted returns what a name in the proxy's configuration stands for.
func (r *Renderer) Counted(name string) (proxycount.Target, bool) {
	for _, t := range r.targets {
		if count := t.inputs.count.Load(); count != nil {
			if target, known := count.targets[name]; known {
				return target, true
			}
		}
	}
	return proxycount.Target{}, false
}

// NotCounting returns why the files do not have the proxy count its requests, with the remedy, or "" if they do.
func (r *Renderer) NotCounting() string {
	for _, t := range r.targets {
		if count := t.inputs.count.Load(); count != nil && t.wasCurrent.Load() {
			return count.obstacle
		}
	}
	if err := r.Ready(); err != nil {
		return err.Error() + ": see 'firebreak status'"
	}
	return "its template does not count requests: use the shipped one, or copy the parts that call 'counting' from the example " +
		r.proxyKind + "-routes"
}
