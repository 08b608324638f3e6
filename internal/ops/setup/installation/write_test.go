package installation

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

func TestAHomeIsAddedToALinkedFileThatWindowsSaved(t *testing.T) {
	l := open(t)
	text, _ := draft(t, l, planOf(config.RoleEdge, Address{Host: "192.0.2.7"}))
	link := l.ConfigFile(config.RoleEdge)
	target := filepath.Join(t.TempDir(), "real.toml")
	saved := "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n")
	if err := errors.Join(os.WriteFile(target, []byte(saved), 0o600), os.Remove(link), os.Symlink(target, link)); err != nil {
		t.Fatal(err)
	}
	if !l.OriginOf(config.RoleEdge).Drafted {
		t.Error("the file counts as hand-made")
	}
	added, _, err := l.AddHome("iad")
	if err := errors.Join(err, l.Write(config.RoleEdge, added)); err != nil {
		t.Fatal(err)
	}
	if to, err := os.Readlink(link); to != target {
		t.Errorf("the link is gone: %v", err)
	}
	data, _ := os.ReadFile(target)
	got := string(data)
	if !strings.Contains(got, `home = "iad"`) || strings.ContainsAny(strings.ReplaceAll(got, "\r\n", ""), "\r\n") {
		t.Errorf("want a home and only CRLF line ends, got %q", got)
	}
}
