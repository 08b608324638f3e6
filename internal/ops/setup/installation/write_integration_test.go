//go:build integration

package installation

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

func TestRootFollowsAnotherUsersLinkOnlyToThatUsersFile(t *testing.T) {
	need.Root(t, "give files to another user")
	const root, other = 0, 4242
	for owner, want := range map[int]string{root: "old", other: "new"} {
		l := open(t)
		draft(t, l, planOf(config.RoleEdge, Address{Host: "192.0.2.7"}))
		link := l.ConfigFile(config.RoleEdge)
		target := filepath.Join(t.TempDir(), "target")
		err := errors.Join(
			os.WriteFile(target, []byte("old"), 0o600), os.Chown(target, owner, owner),
			os.Remove(link), os.Symlink(target, link), os.Chown(l.Config, other, other),
			l.Write(config.RoleEdge, []byte("new")),
		)
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := os.ReadFile(target); string(got) != want {
			t.Errorf("the file of user %d has %q, want %q", owner, got, want)
		}
	}
}
