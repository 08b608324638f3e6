package proxyconfig

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// word matches a comment, a quoted text or a plain word, in a Caddyfile or a file of nginx.
var word = regexp.MustCompile(`#.*|"[^"\n]*"|'[^'\n]*'|` + "`[^`\n]*`" + `|[^\s;]+`)

// Includes reports whether the main configuration of "caddy" or "nginx" loads a file, directly or through
// other files. It returns an error if it cannot tell, as with a variable in a path or an unreadable file.
// It does not parse blocks, so a directive also counts in a snippet that nothing uses.
func Includes(proxy, main, file string) (bool, error) {
	wanted, err := os.Stat(file)
	if err != nil {
		return false, err
	}
	var doubt error
	visited := map[string]bool{main: true}
	for queue := []string{main}; len(queue) > 0; queue = queue[1:] {
		if info, err := os.Stat(queue[0]); err == nil && os.SameFile(info, wanted) {
			return true, nil
		}
		patterns, err := includedBy(proxy, main, queue[0])
		doubt = errors.Join(doubt, err)
		for _, pattern := range patterns {
			if matches, _ := filepath.Match(pattern, file); matches { // the usual case reads no further file
				return true, nil
			}
			paths, err := expand(pattern)
			doubt = errors.Join(doubt, err)
			for _, path := range paths {
				if !visited[path] {
					visited[path] = true
					queue = append(queue, path)
				}
			}
		}
	}
	return false, doubt
}

// includedBy returns the absolute patterns of the files that one file loads.
func includedBy(proxy, main, path string) (patterns []string, _ error) {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil, err
	}
	text, err := os.ReadFile(path)
	directive := "import"
	base := filepath.Dir(path)
	if proxy == "nginx" {
		directive = "include"
		base = filepath.Dir(main)
	}
	isPattern := false
	for _, w := range word.FindAllString(string(text), -1) {
		if w[0] == '#' {
			continue
		}
		w = strings.Trim(w, "\"'`")
		if isPattern {
			pattern := strings.ReplaceAll(w, "[!", "[^") // as Go writes it
			if !filepath.IsAbs(pattern) {
				pattern = filepath.Join(base, pattern)
			}
			patterns = append(patterns, filepath.Clean(pattern))
		}
		isPattern = strings.HasSuffix(w, directive) // a brace or a byte order mark may precede it
	}
	return patterns, err
}

// expand is filepath.Glob, but fails if the proxy might find more files than this process.
func expand(pattern string) ([]string, error) {
	if strings.Contains(pattern, "{") {
		return nil, fmt.Errorf("%s has a variable", pattern)
	}
	dir := filepath.Dir(pattern)
	for strings.ContainsAny(dir, "*?[") {
		dir = filepath.Dir(dir)
	}
	if _, err := os.ReadDir(dir); err != nil { // the edge's unit may hide it
		return nil, err
	}
	return filepath.Glob(pattern)
}
