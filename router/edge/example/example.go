// Package example has the configurations with which proxies route by an edge. The package
// installs them, `firebreak template --example` prints them, and the tests run them with the
// real proxies.
package example

import (
	"embed"
	"io/fs"
	"strings"
)

//go:embed files
var files embed.FS

// Names returns the names of the examples, sorted: the names of their files up to the first
// dot.
func Names() (names []string) {
	entries, _ := files.ReadDir("files") // it is embedded
	for _, e := range entries {
		name, _, _ := strings.Cut(e.Name(), ".")
		names = append(names, name)
	}
	return names
}

// Text returns an example, and whether there is one with this name.
func Text(name string) (string, bool) {
	entries, _ := files.ReadDir("files")
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), name+".") {
			text, err := fs.ReadFile(files, "files/"+e.Name())
			return string(text), err == nil
		}
	}
	return "", false
}
