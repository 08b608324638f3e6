package cli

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

	"github.com/firebreak-dev/firebreak/internal/host/configfile"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

// settings holds addresses and a certificate. They come from flags, from
// environment variables ($FIREBREAK_ROUTER for --router) or from a named
// context.
type settings struct {
	Router []string `toml:"router,omitempty" json:"router,omitempty"`
	Node   string   `toml:"node,omitempty" json:"node,omitempty"`
	Socket string   `toml:"socket,omitempty" json:"socket,omitempty"`
	Cert   string   `toml:"cert,omitempty" json:"cert,omitempty"`
	Key    string   `toml:"key,omitempty" json:"key,omitempty"`
	CA     string   `toml:"ca,omitempty" json:"ca,omitempty"`
}

// hasAddress reports whether the settings contain an address.
func (s settings) hasAddress() bool { return len(s.Router) > 0 || s.Node != "" || s.Socket != "" }

// environment returns the settings from the FIREBREAK_ variables.
func environment() settings {
	get := func(name string) string { return os.Getenv("FIREBREAK_" + name) }
	return settings{
		Router: strings.FieldsFunc(get("ROUTER"), func(r rune) bool { return r == ',' || r == ' ' }),
		Node:   get("NODE"), Socket: get("SOCKET"), Cert: get("CERT"), Key: get("KEY"), CA: get("CA"),
	}
}

// withDefaults fills empty settings from another source. It takes addresses
// only if s has none, so that it never combines addresses of different fleets.
func (s settings) withDefaults(more settings) settings {
	if !s.hasAddress() {
		s.Router, s.Node, s.Socket = more.Router, more.Node, more.Socket
	}
	s.Cert, s.Key, s.CA = cmp.Or(s.Cert, more.Cert), cmp.Or(s.Key, more.Key), cmp.Or(s.CA, more.CA)
	return s
}

// devContext is the context of the running 'firebreak dev'. It always exists.
const devContext = "dev"

// contexts is the content of the file of named contexts.
type contexts struct {
	Current  string              `toml:"current"` // empty if none is chosen
	Contexts map[string]settings `toml:"contexts"`

	unread error // why the file cannot be read; nil if it can
}

// contextsPath returns $XDG_CONFIG_HOME/firebreak/contexts.toml.
func contextsPath() (string, error) {
	dir, err := os.UserConfigDir()
	if err != nil {
		return "", fmt.Errorf("file of contexts: %w", err)
	}
	return filepath.Join(dir, "firebreak", "contexts.toml"), nil
}

// readContexts reads the file. If it does not exist, there are no contexts.
func readContexts() (contexts, error) {
	all := contexts{Contexts: map[string]settings{}}
	path, err := contextsPath()
	if err != nil {
		return all, nil // without a home directory there are no contexts
	}
	_, err = configfile.Read(path, &all)
	switch {
	case errors.Is(err, fs.ErrPermission): // another user's home; commands that name no context still work
		all.unread = exit.With(exit.Usage, fmt.Errorf("contexts: %w: it belongs to another user", err))
		return all, nil
	case err == nil, errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR):
		return all, nil
	}
	return all, exit.With(exit.Usage, err)
}

func (c contexts) write() error {
	if c.unread != nil {
		return c.unread // writing would delete the existing contexts
	}
	path, err := contextsPath()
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

// get returns the settings of a context. Those of devContext are empty.
func (c contexts) get(name string) (settings, error) {
	s, ok := c.Contexts[name]
	if !ok && name != devContext && name != "" {
		if c.unread != nil {
			return s, c.unread
		}
		return s, exit.With(exit.Usage, fmt.Errorf("there is no context %q: there are %s", name, strings.Join(c.names(), ", ")))
	}
	return s, nil
}

// names lists the contexts, with devContext first.
func (c contexts) names() []string {
	return append([]string{devContext}, slices.Sorted(maps.Keys(c.Contexts))...)
}
