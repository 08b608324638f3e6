package client

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/google/renameio/v2"
	"github.com/pelletier/go-toml/v2"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/file/configfile"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/system/account"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// Settings holds addresses and a certificate. They come from flags, from
// environment variables ($FIREBREAK_ROUTER for --router) or from a named
// context.
type Settings struct {
	Router []string `toml:"router,omitempty" json:"router,omitempty"`
	Node   string   `toml:"node,omitempty" json:"node,omitempty"`
	Socket string   `toml:"socket,omitempty" json:"socket,omitempty"`
	Cert   string   `toml:"cert,omitempty" json:"cert,omitempty"`
	Key    string   `toml:"key,omitempty" json:"key,omitempty"`
	CA     string   `toml:"ca,omitempty" json:"ca,omitempty"`
}

// isSet reports whether the settings name a process.
func (s Settings) isSet() bool { return len(s.Router) > 0 || s.Node != "" || s.Socket != "" }

// hasAddress reports whether the settings need no dev fleet to find a process.
func (s Settings) hasAddress() bool {
	return len(s.Router) > 0 || s.Socket != "" || strings.Contains(s.Node, ":")
}

// addressFlags returns the flags that stand for the addresses which are set.
func (s Settings) addressFlags() (flags []string) {
	if len(s.Router) > 0 {
		flags = append(flags, "--router")
	}
	if s.Node != "" {
		flags = append(flags, "--node")
	}
	if s.Socket != "" {
		flags = append(flags, "--socket")
	}
	return flags
}

// environment returns the settings from the FIREBREAK_ variables.
func environment() Settings {
	get := func(name string) string { return os.Getenv("FIREBREAK_" + name) }
	return Settings{
		Router: strings.FieldsFunc(get("ROUTER"), func(r rune) bool { return r == ',' || r == ' ' }),
		Node:   get("NODE"), Socket: get("SOCKET"), Cert: get("CERT"), Key: get("KEY"), CA: get("CA"),
	}
}

// withDefaults fills empty settings from another source. It takes addresses
// only if s has none, so that it never combines addresses of different fleets.
func (s Settings) withDefaults(more Settings) Settings {
	if !s.isSet() {
		s.Router, s.Node, s.Socket = more.Router, more.Node, more.Socket
	}
	s.Cert, s.Key, s.CA = cmp.Or(s.Cert, more.Cert), cmp.Or(s.Key, more.Key), cmp.Or(s.CA, more.CA)
	return s
}

// DevContext is the context of the running 'firebreak dev'. It always exists.
const DevContext = "dev"

// Contexts is the content of the file of named contexts.
type Contexts struct {
	Current  string              `toml:"current"` // empty if none is chosen
	Contexts map[string]Settings `toml:"contexts"`

	unread error // why the file cannot be read; nil if it can
}

// ContextsPath returns $XDG_CONFIG_HOME/firebreak/contexts.toml. Without that variable and $HOME, as
// under cloud-init, it uses the home directory of the user's account.
func ContextsPath() (string, error) {
	dir, err := os.UserConfigDir()
	if err != nil && os.Getenv("XDG_CONFIG_HOME") == "" {
		if u, _ := account.Current(); u != nil && filepath.IsAbs(u.HomeDir) {
			dir, err = filepath.Join(u.HomeDir, ".config"), nil
		}
	}
	if err != nil {
		return "", fmt.Errorf("find the contexts file: %w", err)
	}
	return filepath.Join(dir, "firebreak", "contexts.toml"), nil
}

// ReadContexts reads the file. If it does not exist, there are no contexts.
func ReadContexts() (Contexts, error) {
	all := Contexts{Contexts: map[string]Settings{}}
	path, err := ContextsPath()
	if err != nil {
		return all, nil // without a home directory there are no contexts
	}
	_, err = configfile.Read(path, &all)
	switch {
	case errors.Is(err, fs.ErrPermission): // another user's home; commands that name no context still work
		all.unread = exit.Usagef("read the contexts file: %w: it belongs to another user", err)
		return all, nil
	case err == nil, errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR):
		return all, nil
	}
	return all, exit.With(exit.Usage, err)
}

// Write saves the contexts.
func (c Contexts) Write() error {
	if c.unread != nil {
		return c.unread // writing would delete the existing contexts
	}
	path, err := ContextsPath()
	if err != nil {
		return err
	}
	data, err := toml.Marshal(c)
	if err != nil {
		return fmt.Errorf("write contexts: %w", err)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return fmt.Errorf("write contexts: %w", err)
	}
	return renameio.WriteFile(path, data, 0o600)
}

// Get returns the settings of a context. Those of DevContext are empty.
func (c Contexts) Get(name string) (Settings, error) {
	s, ok := c.Contexts[name]
	if !ok && name != DevContext && name != "" {
		if c.unread != nil {
			return s, c.unread
		}
		return s, exit.Usagef("unknown context %q: the contexts are %s", name, strings.Join(c.Names(), ", "))
	}
	return s, nil
}

// Names lists the contexts, with DevContext first.
func (c Contexts) Names() []string {
	return append([]string{DevContext}, slices.Sorted(maps.Keys(c.Contexts))...)
}

// Set makes or replaces a context.
func (c Contexts) Set(name string, s Settings) error {
	if name == DevContext || strings.TrimSpace(name) != name || name == "" {
		return exit.Usagef("%q is not a valid context name: choose another", name)
	}
	if err := s.check(); err != nil {
		return exit.With(exit.Usage, err)
	}
	c.Contexts[name] = s
	return nil
}

// check refuses settings with which commands could not work, and makes paths
// absolute.
func (s *Settings) check() error {
	if !s.isSet() {
		return errors.New("give --router, --node or --socket")
	}
	for _, a := range append(s.Router, s.Node) {
		if a != "" {
			if err := config.CheckDialable(a); err != nil {
				return err
			}
		}
	}
	for _, path := range []*string{&s.Socket, &s.Cert, &s.Key, &s.CA} {
		if *path != "" {
			var err error
			if *path, err = filepath.Abs(*path); err != nil {
				return err
			}
		}
	}
	if s.Cert == "" && s.Key == "" && s.CA == "" && len(s.Router) == 0 && s.Node == "" {
		return nil // sockets require no certificate
	}
	if s.Cert == "" || s.Key == "" || s.CA == "" {
		return ErrTogether
	}
	_, err := identity.Load(identity.Files{Cert: s.Cert, Key: s.Key, CA: s.CA})
	return err
}
