// Package spelling suggests known names for a misspelt one.
package spelling

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// Distance returns the Levenshtein distance of a and b. It treats '-' and '_'
// as equal.
func Distance(a, b string) int {
	a, b = strings.ReplaceAll(a, "-", "_"), strings.ReplaceAll(b, "-", "_")
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		next := slices.Clone(row)
		next[0] = i + 1
		for j := range len(b) {
			cost := 1
			if a[i] == b[j] {
				cost = 0
			}
			next[j+1] = min(row[j]+cost, row[j+1]+1, next[j]+1)
		}
		row = next
	}
	return row[len(b)]
}

// Limit returns the largest distance at which a name is suggested for word.
func Limit(word string) int { return max(2, len(word)/3) }

// Near returns at most `most` of the known names that are within Limit of word,
// the nearest first.
func Near(word string, known []string, most int) []string {
	distance := map[string]int{}
	for _, k := range known {
		if limit := Limit(word); max(len(k)-len(word), len(word)-len(k)) <= limit {
			if d := Distance(word, k); d <= limit {
				distance[k] = d
			}
		}
	}
	out := slices.AppendSeq(make([]string, 0, len(distance)), maps.Keys(distance))
	slices.SortFunc(out, func(a, b string) int { return cmp.Or(cmp.Compare(distance[a], distance[b]), cmp.Compare(a, b)) })
	return out[:min(len(out), most)]
}
