// Package realproxy runs real proxies in front of a real fleet: HAProxy, nginx, Envoy, Caddy and
// Traefik, beside a process of the role edge. Their configurations are the examples that users
// get, with other addresses and paths.
package realproxy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/pelletier/go-toml/v2"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// EdgeName is the default of Config.Name.
const EdgeName = "edge-1"

// startWithin bounds the start of one process.
const startWithin = 2 * time.Minute

// Config of a Host. Fleet, Binary and Dir are required.
type Config struct {
	Fleet    *real.Fleet     // whose routers the edge follows
	Binary   string          // the program firebreak
	Dir      string          // for the files and logs of the edge and the proxies
	Name     string          // in the edge's certificate; empty means EdgeName
	Proxies  map[Kind]string // host:port where each listens; empty picks a free one
	Routers  []string        // host:port that the edge dials, such as a link.Relay's; nil means the routers of the fleet
	Home     string          // the region of the edge; empty for none
	Locality string
	DNS      string             // host:port of the edge's name server; empty picks a free one
	Change   func(*config.Edge) // changes the edge's configuration; nil for no change

	OnlyNamedApps bool // the examples keep their lists of public apps: see ForAllApps

	// Routes is the edge's table [proxy]. With a Kind, that proxy serves routes, and Proxies is ignored.
	// Start picks the public addresses and the directories that are empty.
	Routes      config.Proxy
	PrivateOnly bool   // Routes gets no public addresses
	Program     string // path of another release of that proxy; empty for Kind.Program
	AccessLog   bool   // that proxy has a log of its user in its usual format: see Host.AccessLog; not for Envoy
}

// Host is a host at the edge of a fleet: an edge, and the proxies that route by it. Not safe
// for concurrent use, but for Addr and Check.
type Host struct {
	Dir             string
	DNS, XDS, Admin string       // host:port of the edge's listeners
	Routes          config.Proxy // Config.Routes, completed
	OwnListener     string       // host:port of a listener that this package adds to an Envoy with routes, as a user would

	cfg       Config
	prefix    []string // of each proxy's command
	dial      dialer   // from the proxies' network
	templates []config.Template
	edgeEnv   []string
	change    func(*config.Edge) // what the proxy needs in the edge's configuration; may be nil
	edge      *process           // nil while it is down
	proxies   []*process
}

type dialer func(ctx context.Context, network, address string) (net.Conn, error)

// Start starts the proxies and the edge, and returns once the edge is ready.
func Start(ctx context.Context, cfg Config) (_ *Host, err error) {
	cfg.Name = cmp.Or(cfg.Name, EdgeName)
	if cfg.Routers == nil {
		cfg.Routers = cfg.Fleet.Plan().Addresses(devfleet.Router)
	}
	h := &Host{DNS: cfg.DNS, Routes: cfg.Routes, cfg: cfg, dial: new(net.Dialer).DialContext}
	defer func() {
		if err != nil {
			h.Close()
		}
	}()
	if h.Dir, err = filepath.Abs(cfg.Dir); err != nil {
		return nil, err
	}
	if err := errors.Join(os.MkdirAll(h.Dir, 0o700), pick(&h.DNS), pick(&h.XDS), pick(&h.Admin)); err != nil {
		return nil, err
	}
	if h.Routes.Kind != "" {
		if err := h.prepareRoutes(); err != nil {
			return nil, err
		}
		cfg.Proxies = map[Kind]string{Kind(h.Routes.Kind): cmp.Or(h.Routes.HTTP, h.Routes.Private)}
	}
	h.cfg.Proxies = map[Kind]string{}
	for _, kind := range slices.Sorted(maps.Keys(cfg.Proxies)) {
		listen := cfg.Proxies[kind]
		if err := pick(&listen); err != nil {
			return nil, err
		}
		h.cfg.Proxies[kind] = listen
		t, err := h.startProxy(ctx, kind)
		if err != nil {
			return nil, fmt.Errorf("start %s: %w", kind, err)
		}
		h.templates = append(h.templates, t...)
	}
	if err := h.writeEdgeConfig(); err != nil {
		return nil, fmt.Errorf("configuration of the edge: %w", err)
	}
	if err := h.StartEdge(ctx); err != nil {
		return nil, err
	}
	for i, kind := range slices.Sorted(maps.Keys(cfg.Proxies)) {
		if err := h.proxies[i].await(ctx, h.listens(h.Addr(kind))); err != nil {
			return nil, err
		}
	}
	return h, nil
}

// pick sets an empty address to a free one.
func pick(address *string) (err error) {
	if *address == "" {
		*address, err = loopback.Free()
	}
	return err
}

// Addr returns host:port of a proxy.
func (h *Host) Addr(kind Kind) string { return h.cfg.Proxies[kind] }

func (h *Host) startProxy(ctx context.Context, kind Kind) ([]config.Template, error) {
	program, err := kind.Program()
	if err != nil {
		return nil, err
	}
	program = cmp.Or(h.cfg.Program, program)
	h.edgeEnv = []string{"PATH=" + filepath.Dir(program) + ":" + os.Getenv("PATH")} // the edge asks Caddy for its modules
	s := &setup{Host: h, program: program, dir: filepath.Join(h.Dir, string(kind)), listen: h.Addr(kind)}
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return nil, err
	}
	prepare := kinds[kind].prepare
	if h.Routes.Kind != "" {
		prepare = routeKinds[kind].prepare
	}
	if prepare(s); s.err != nil {
		return nil, s.err
	}
	words := slices.Concat(h.prefix, []string{program}, s.args)
	p, err := start(s.dir, s.env, words[0], words[1:]...)
	if err != nil {
		return nil, err
	}
	h.proxies = append(h.proxies, p)
	if s.ready != nil {
		return s.templates, p.await(ctx, s.ready)
	}
	if s.pidFile == "" {
		return s.templates, nil
	}
	return s.templates, p.await(ctx, func(context.Context) bool { // then it can be told to reload
		pid, _ := os.ReadFile(s.pidFile)
		return string(pid) == fmt.Sprintln(p.pid)
	})
}

func (h *Host) configFile() string { return filepath.Join(h.Dir, "edge.toml") }

func (h *Host) dataDir() string { return filepath.Join(h.Dir, "data") }

func (h *Host) writeEdgeConfig() error {
	id, err := h.cfg.Fleet.Issue(identity.ID{Role: identity.Client, Name: h.cfg.Name})
	if err != nil {
		return err
	}
	files := id.Files()
	f := &config.Edge{
		Common: config.Common{
			Fleet: devfleet.FleetName, Node: h.cfg.Name, Locality: h.cfg.Locality, Data: h.dataDir(), Admin: h.Admin,
			TLS: config.TLS{Cert: files.Cert, Key: files.Key, CA: files.CA}, Log: config.Log{Level: "info", Format: "text"},
		},
		Home: h.cfg.Home, Routers: h.cfg.Routers, Apps: []string{"*"}, Templates: h.templates, ShortLived: true,
		DNS: config.DNS{Listen: h.DNS, Domain: "firebreak.internal", TTL: 1, Rate: 20_000}, XDS: config.XDS{Listen: h.XDS},
		Proxy: h.Routes,
	}
	if h.change != nil {
		h.change(f)
	}
	if h.cfg.Change != nil {
		h.cfg.Change(f)
	}
	text, err := toml.Marshal(f)
	if err != nil {
		return err
	}
	return os.WriteFile(h.configFile(), text, 0o600)
}

// StartEdgeAs is StartEdge with a new name, certificate and data directory, as a new container
// has them.
func (h *Host) StartEdgeAs(ctx context.Context, name string) error {
	h.cfg.Name = name
	if err := errors.Join(os.RemoveAll(h.dataDir()), h.writeEdgeConfig()); err != nil {
		return fmt.Errorf("configuration of the edge: %w", err)
	}
	return h.StartEdge(ctx)
}

// answerWithin bounds one request to the edge, and one call.
const answerWithin = 30 * time.Second

var client = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: answerWithin}

// StartEdge starts the edge, and returns once it is ready.
func (h *Host) StartEdge(ctx context.Context) (err error) {
	if h.edge, err = start(h.Dir, h.edgeEnv, h.cfg.Binary, "run", "--role", "edge", "-c", h.configFile()); err != nil {
		return fmt.Errorf("start the edge: %w", err)
	}
	h.edge.name = "the edge"
	var unready error
	err = h.edge.await(ctx, func(ctx context.Context) bool {
		var answer io.Closer
		if answer, unready = real.Call(ctx, client, "http://"+h.Admin+"/readyz", nil); unready == nil {
			answer.Close()
		}
		return unready == nil
	})
	return errors.Join(err, unready)
}

// StartGo starts the program deploy/examples/proxy for some apps, and returns its host:port. It
// follows the routers itself, without the edge.
func (h *Host) StartGo(ctx context.Context, program string, apps ...string) (listen string, err error) {
	dir := filepath.Join(h.Dir, "go")
	id, err := h.cfg.Fleet.Issue(identity.ID{Role: identity.Client, Name: h.cfg.Name + "-go"})
	if err = errors.Join(err, os.MkdirAll(dir, 0o700), pick(&listen)); err != nil {
		return "", err
	}
	files := id.Files()
	p, err := start(dir, nil, program, "--listen", listen, "--routers", strings.Join(h.cfg.Routers, ","), "--apps", strings.Join(apps, ","),
		"--cert", files.Cert, "--key", files.Key, "--ca", files.CA)
	if err != nil {
		return "", fmt.Errorf("start %s: %w", program, err)
	}
	h.proxies = append(h.proxies, p)
	return listen, p.await(ctx, h.listens(listen))
}

// KillEdge ends the edge at once.
func (h *Host) KillEdge() {
	h.edge.kill()
	h.edge = nil
}

// StopEdge ends the edge in an orderly way.
func (h *Host) StopEdge() {
	h.edge.stop()
	h.edge = nil
}

// EdgePID returns the process of the edge.
func (h *Host) EdgePID() int { return h.edge.pid }

// Close stops the edge and the proxies.
func (h *Host) Close() {
	if h.edge != nil {
		h.edge.stop()
	}
	for _, p := range h.proxies {
		p.stop()
	}
}

// listens returns a function that reports whether somebody listens at an address.
func (h *Host) listens(address string) func(context.Context) bool {
	return func(ctx context.Context) bool {
		conn, err := h.dial(ctx, "tcp", address)
		if err == nil {
			_ = conn.Close()
		}
		return err == nil
	}
}

// await waits until ok returns true. It fails if the process ends first.
func (p *process) await(ctx context.Context, ok func(context.Context) bool) error {
	ctx, cancel := context.WithTimeout(ctx, startWithin)
	defer cancel()
	for !ok(ctx) {
		if err := cmp.Or(backoff.Wait(ctx, 20*time.Millisecond), p.err()); err != nil {
			return fmt.Errorf("%s is not ready: %w; its log is %s", p.name, err, p.log)
		}
	}
	return nil
}
