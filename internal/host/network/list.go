package network

import (
	"math/rand/v2"
	"slices"
)

// Distinct returns the addresses of the lists in their order, each once, and no empty one.
func Distinct(lists ...[]string) (out []string) {
	for _, s := range slices.Concat(lists...) {
		if s != "" && !slices.Contains(out, s) {
			out = append(out, s)
		}
	}
	return out
}

// Without returns a copy of list without the unwanted addresses.
func Without(list []string, unwanted ...string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(s string) bool { return slices.Contains(unwanted, s) })
}

// Shuffled returns the distinct addresses of a list in a random order.
func Shuffled(list []string) []string {
	list = Distinct(list)
	rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list
}
