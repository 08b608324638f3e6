package proxyconfig

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/host/file/textfile"
)

const (
	// Dir is where the package installs the examples.
	Dir = "/usr/share/firebreak"

	// checksums is a file in Dir. It lists the templates as packages install them, in the format of sha256sum.
	checksums = "templates.sha256"
)

// ReadTemplate returns the text of the template that a configuration names by a path.
//
// The path of a shipped template in Dir stands for the text in this program, unless a user has edited that
// file. So a new package does not change what a running process renders. Any other path is read from the disk.
func ReadTemplate(path string) (string, error) {
	absolute, _ := filepath.Abs(path) // fails only without a working directory
	builtIn, err := files.ReadFile("files/" + filepath.Base(absolute))
	isShipped := err == nil && strings.HasSuffix(filepath.Dir(absolute), Dir) // it may be below another root
	if isShipped && !isEdited(absolute) {
		return string(builtIn), nil
	}
	return textfile.Read(path)
}

// isEdited reports whether a file in Dir exists, and is not as a package has installed it.
func isEdited(path string) bool {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false
	}
	listed, _ := os.ReadFile(filepath.Join(filepath.Dir(path), checksums)) // without the list, no package has installed it
	line := fmt.Sprintf("%x  %s\n", sha256.Sum256(text), filepath.Base(path))
	return !strings.Contains(string(listed), line)
}
