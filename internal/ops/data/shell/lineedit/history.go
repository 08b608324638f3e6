package lineedit

import (
	"slices"
	"strings"
)

const maxEntries = 1000

// History holds the latest lines. The zero value is empty.
type History struct {
	entries []string // the oldest first
}

// Add adds each line of text, unless it is empty or repeats the last one.
func (h *History) Add(text string) {
	for entry := range strings.Lines(text) {
		entry = strings.TrimRight(entry, "\r\n")
		if n := len(h.entries); entry != "" && (n == 0 || h.entries[n-1] != entry) {
			h.entries = append(h.entries[max(0, n+1-maxEntries):], entry)
		}
	}
}

// String returns one line for each entry, the oldest first.
func (h *History) String() string { return strings.Join(append(h.entries, ""), "\n") }

// find returns the entries that match a pattern, the newest first.
func (h *History) find(pattern string, matches func(entry, pattern string) bool) []string {
	var found []string
	for _, entry := range slices.Backward(h.entries) {
		if matches(entry, pattern) {
			found = append(found, entry)
		}
	}
	return found
}
