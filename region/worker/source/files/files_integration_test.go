//go:build integration

package files

import (
	"os"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

func TestCommandNeedsAFileThatOnlyItsOwnerCanWrite(t *testing.T) {
	f := newFixture(t)
	f.write("a.toml", "port = 80\ncheck.command = 'true'")
	f.write("b.toml", "port = 81")
	f.must(os.Chmod(f.file("b.toml"), 0o666))
	f.expect("a:80 b:81")
	f.must(os.Chmod(f.file("a.toml"), 0o664))
	f.expect("a:kept b:81", "chmod go-w")
	need.Root(t, "give a file to another user")
	f.must(os.Chmod(f.file("a.toml"), 0o644))
	f.must(os.Chown(f.file("a.toml"), 1234, 1234))
	f.expect("a:kept b:81", "chown root")
	f.must(os.Chown(f.path, 1234, 1234))
	f.expect("a:80 b:81")
}
