package network

import "slices"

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
