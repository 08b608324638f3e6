package internal

import (
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"
)

// Python's modules are named after the folders of the proto files, and a module
// whose path holds a keyword cannot be imported.
func TestProtoFilesMakeModulesForPython(t *testing.T) {
	keywords := strings.Fields(`and as assert async await break class continue def del elif else except finally for from global
		if import in is lambda nonlocal not or pass raise return try while with yield`)
	found := 0
	err := fs.WalkDir(os.DirFS("../proto"), ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".proto") {
			return err
		}
		found++
		for part := range strings.SplitSeq(strings.TrimSuffix(path, ".proto"), "/") {
			if slices.Contains(keywords, part) {
				t.Errorf("proto/%s: %s is a keyword of Python", path, part)
			}
		}
		return nil
	})
	if err != nil || found == 0 {
		t.Errorf("%d files, %v", found, err)
	}
}
