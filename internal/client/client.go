// Package client decides which process of a fleet a command asks, and asks it.
//
// The addresses and the certificate come from flags, from the FIREBREAK_ variables or from a named
// context, in that order. Without any, the client asks the region node of this host, or a running
// dev fleet.
//
//	c, err := client.New(client.Config{Settings: client.Settings{Router: routers}})
//	…
//	err = c.AskRouter(ctx, func(ctx context.Context, conn *client.Conn) error {
//		reply, err = conn.Router().Lookup(ctx, request)
//		return err
//	})
//
// AskRouter, AskNode and AskGlobal find the process and apply the timeout. Ask and AskFirst take
// endpoints and limit only the handshake, so they serve streams. All asks many at once.
//
// Each error names the process and has an exit code (package exit).
package client

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/file/devfile"
)

// DefaultTimeout is the default of Config.Timeout.
const DefaultTimeout = 10 * time.Second

// defaultSocketDir is the directory of sockets in the packaged configuration.
const defaultSocketDir = "/run/firebreak"

// Config holds what the user has given on the command line.
type Config struct {
	Settings
	Relays    []string      // further routers through which a person reaches processes
	Context   string        // name of a context; empty means the current one
	Dev       string        // directory of a dev fleet; empty means the default
	SocketDir string        // directory with the sockets of this host's nodes; empty means /run/firebreak
	Timeout   time.Duration // for an answer; zero means DefaultTimeout

	// Fallback is called if nothing else names a process, and no dev fleet runs. It may be nil.
	Fallback func() Settings

	// CheckCert says why the certificate in a file must not be used. It may be nil.
	CheckCert func(path string) error
}

// Client asks the processes of one fleet. It holds no connection, and reads its certificate and the
// dev fleet for each call, so a command that runs for weeks gets a renewed certificate. It is
// safe for concurrent use.
type Client struct {
	cfg   Config   // completed from the variables and the context
	flags []string // the address flags that the user has given
}

// New completes cfg from the variables and the context. It connects to nothing.
func New(cfg Config) (*Client, error) {
	if cfg.Context != "" && cfg.Dev != "" {
		return nil, exit.Usagef("--context and --dev cannot be used together")
	}
	cfg.SocketDir = cmp.Or(cfg.SocketDir, defaultSocketDir)
	cfg.Timeout = cmp.Or(cfg.Timeout, DefaultTimeout)
	flags := cfg.addressFlags()
	if cfg.Dev != "" || cfg.namesDevNode() {
		return &Client{cfg, flags}, nil
	}
	more, err := savedSettings(cfg)
	if err != nil {
		return nil, err
	}
	if more.isSet() || len(flags) > 0 {
		cfg.Settings = cfg.withDefaults(more)
		if len(cfg.Router)+len(cfg.Relays) == 0 && cfg.Cert == more.Cert { // --node names a process of the context's fleet
			cfg.Relays = more.Router
		}
	} else {
		cfg.Socket = cfg.hostSocket()
	}
	if !cfg.isSet() && cfg.Context == "" && cfg.Fallback != nil && !mayMeanDev() {
		cfg.Settings = cfg.withDefaults(cfg.Fallback())
	}
	return &Client{cfg, flags}, nil
}

// Exactly returns a client that takes nothing from the variables, a context or a dev fleet.
func Exactly(s Settings, timeout time.Duration) *Client {
	return &Client{cfg: Config{Settings: s, Timeout: timeout}}
}

// savedSettings returns the settings of the variables and the context.
func savedSettings(cfg Config) (Settings, error) {
	var more Settings
	if cfg.Context == "" {
		more = environment()
	}
	if cfg.Context == "" && !more.isSet() && !cfg.isSet() && os.Getenv(devfile.EnvDir) != "" {
		return more, nil // the variable for a dev fleet goes before the current context
	}
	all, err := ReadContexts()
	if err != nil {
		return more, err
	}
	named, err := all.Get(cmp.Or(cfg.Context, all.Current))
	return more.withDefaults(named), err
}

// hostSocket returns the socket of this host's region node. It returns "" if there is none, or if
// the user may mean another fleet or a running dev fleet.
func (cfg Config) hostSocket() string {
	if cfg.Context != "" || cfg.Dev != "" {
		return ""
	}
	socket := filepath.Join(cfg.SocketDir, "region.sock")
	if info, err := os.Stat(socket); err != nil || info.Mode().Type() != fs.ModeSocket {
		return ""
	}
	if len(cfg.Router) == 0 && mayMeanDev() {
		return ""
	}
	return socket
}

func mayMeanDev() bool {
	dev, err := DevFleet("")
	return dev != nil || err != nil || os.Getenv(devfile.EnvDir) != ""
}

// Timeout returns how long a command waits for an answer.
func (c *Client) Timeout() time.Duration { return c.cfg.Timeout }

// WithTimeout returns a client like c with another timeout.
func (c *Client) WithTimeout(timeout time.Duration) *Client {
	other := *c
	other.cfg.Timeout = timeout
	return &other
}

// HasRouter reports whether the client has the address of a router.
func (c *Client) HasRouter() bool { return len(c.cfg.Router) > 0 }

// HasNode reports whether the client has one node to ask: an address, a name or a socket.
func (c *Client) HasNode() bool { return c.cfg.Node != "" || c.cfg.Socket != "" }

// Socket returns the unix socket that the client asks, or "".
func (c *Client) Socket() string { return c.cfg.Socket }

// Around returns a client that asks the routers of the fleet whose node c asks.
func (c *Client) Around() *Client {
	cfg := c.cfg
	cfg.Router = slices.Concat(cfg.Router, cfg.Relays)
	if len(cfg.Router) > 0 || !cfg.hasAddress() { // otherwise the routers of a dev fleet would be asked
		cfg.Node = ""
		cfg.Socket = ""
	}
	return &Client{cfg: cfg}
}

// Split returns two clients for a command that asks both routers and a node. Otherwise the flags
// for the two exclude each other.
func (c *Client) Split() (routers, node *Client) {
	cfg := c.cfg
	cfg.Node, cfg.Socket = "", ""
	return &Client{cfg: cfg}, &Client{cfg: c.cfg}
}
