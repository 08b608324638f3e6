//go:build integration

package sqlite_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

func TestUpgradeWithoutRoomSaysSo(t *testing.T) {
	path := former(t, "a")
	fi, err := os.Stat(path)
	if err == nil {
		err = os.Truncate(path, 1<<42) // takes no room, and a copy of it would
	}
	if err != nil {
		need.Missing(t, "a file system with sparse files of 4 TiB: %v", err)
	}
	_, err = sqlite.Open(t.Context(), formerConfig(t, path, "a"))
	if !errors.Is(err, syscall.ENOSPC) || !strings.Contains(err.Error(), "free some space and start again") {
		t.Errorf("%v", err)
	}
	if left, _ := filepath.Glob(path + ".format5*"); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
	if err := os.Truncate(path, fi.Size()); err != nil {
		t.Fatal(err)
	}
	openFormer(t, path, "a")
}
