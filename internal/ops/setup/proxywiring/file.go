package proxywiring

import (
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// signed returns text below a comment with its checksum, which shows a later edit.
func signed(text string) string {
	return fmt.Sprintf("# Written by 'firebreak join --proxy' (%08x). Once you edit it, join and leave do not touch it.\n%s",
		crc32.ChecksumIEEE([]byte(text)), text)
}

// isOurs reports whether a file is as writeOurs left it.
func isOurs(path string) bool {
	text := read(path)
	_, rest, _ := strings.Cut(text, "\n")
	return text == signed(rest)
}

// isDue reports whether writeOurs would change a file.
func isDue(path, text string) bool {
	return !exists(path) || isOurs(path) && read(path) != signed(text)
}

// writeOurs writes a file, unless it is the user's.
func writeOurs(path, text string) error {
	if !isDue(path, text) {
		return nil
	}
	if err := makeDir(filepath.Dir(path)); err != nil {
		return err
	}
	return identity.ReplaceFile(path, []byte(signed(text)), 0o644)
}

// removeOurs removes a file, unless it is the user's.
func removeOurs(path string) error {
	if !isOurs(path) {
		return nil
	}
	return os.Remove(path)
}

// makeDir creates the missing directories of a path. All users can read them, whatever the umask is.
func makeDir(dir string) error {
	if exists(dir) {
		return nil
	}
	if err := makeDir(filepath.Dir(dir)); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	return os.Chmod(dir, 0o755)
}

// read returns the text of a file, or "" if it cannot be read.
func read(path string) string {
	text, _ := os.ReadFile(path)
	return string(text)
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
