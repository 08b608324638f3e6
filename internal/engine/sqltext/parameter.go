package sqltext

import (
	"iter"
	"slices"
	"strconv"
)

// Parameters returns the names of a statement's parameters, indexed by their
// number minus 1. Names include their prefix, as in SQLite. A plain question
// mark has an empty name.
func Parameters(sql string) []string {
	var names []string
	eachParameter(Tokens(sql), func(_ Token, number int, name string) {
		for len(names) < number {
			names = append(names, "")
		}
		if names[number-1] == "" {
			names[number-1] = name // the first name of a number counts
		}
	})
	return names
}

// maxParameter is the highest parameter number in SQLite.
const maxParameter = 32766

// EachParameter calls fn for every use of a parameter with its number, which
// starts at 1, and its name.
func EachParameter(tokens []Token, fn func(at Token, number int, name string)) {
	eachParameter(slices.Values(tokens), fn)
}

func eachParameter(tokens iter.Seq[Token], fn func(at Token, number int, name string)) {
	last, known := 0, map[string]int{}
	for t := range tokens {
		if t.Kind != Parameter {
			continue
		}
		number, name := last+1, ""
		if t.Text != "?" {
			name = t.Text
			if known[name] == 0 {
				known[name] = number
				if n, err := strconv.Atoi(name[1:]); name[0] == '?' {
					if err != nil || n < 1 || n > maxParameter {
						continue // SQLite refuses such a number
					}
					known[name] = n
				}
			}
			number = known[name]
		}
		last = max(last, number)
		fn(t, number, name)
	}
}
