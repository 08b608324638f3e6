//go:build integration

package storage_test

import (
	"bytes"
	"strings"
	"syscall"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/external/s3test"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

func TestAFullStorageIsNamedWithTheRemedy(t *testing.T) {
	server := s3test.Start(t)
	if err := syscall.Mount("tmpfs", server.Dir, "tmpfs", 0, "size=64k"); err != nil {
		need.Missing(t, "the privilege to mount: %v", err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(server.Dir, syscall.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	const size = 1 << 20
	err := open(t, server.Address).Write(t.Context(), "file", bytes.NewReader(make([]byte, size)), size)
	if err == nil || !strings.Contains(err.Error(), "the storage is full: free some space") {
		t.Errorf("written to a full storage: %v", err)
	}
}
