package session

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/testmain"
)

func TestMain(m *testing.M) {
	testmain.Overlap(4)
	os.Exit(m.Run())
}

func writeFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
