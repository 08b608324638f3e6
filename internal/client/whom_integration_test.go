//go:build integration

package client_test

import (
	"os/user"
	"path/filepath"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

func TestWithoutHomeTheContextsAreInTheAccountsHome(t *testing.T) {
	u, err := user.Current()
	if err != nil {
		need.Missing(t, "an account for this user: %v", err)
	}
	t.Setenv("HOME", "")
	t.Setenv("XDG_CONFIG_HOME", "")
	if got, err := client.ContextsPath(); got != filepath.Join(u.HomeDir, ".config/firebreak/contexts.toml") {
		t.Errorf("got %q, %v", got, err)
	}
}
