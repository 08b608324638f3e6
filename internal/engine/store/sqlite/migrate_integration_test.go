//go:build integration

package sqlite_test

import (
	"errors"
	"os"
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
		err = os.Truncate(path, 1<<42) // takes no room, and a log of half its size would
	}
	if err != nil {
		need.Missing(t, "a file system with sparse files of 4 TiB: %v", err)
	}
	_, err = sqlite.Open(t.Context(), formerConfig(t, path, "a"))
	if !errors.Is(err, syscall.ENOSPC) || !strings.Contains(err.Error(), "free some space and start again") {
		t.Errorf("%v", err)
	}
	if err := os.Truncate(path, fi.Size()); err != nil {
		t.Fatal(err)
	}
	openFormer(t, path, "a")
}
