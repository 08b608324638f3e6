package jsonvalue

import "fmt"

// maxItems limits the items of one list or object. Calls have lower limits, with errors of their own.
const maxItems = 120_000

// CheckCount refuses a body with so many values that decoding it would exhaust the memory: three
// bytes of JSON can become a struct of hundreds. It counts only the outer levels of lists and objects,
// which the caller decodes. The body need not be valid.
func CheckCount(raw []byte, levels, most int) error {
	items := make([]int, levels+1) // after the first one, in the open list or object of each level
	level, total := 0, 0
	for i := 0; i < len(raw); i++ {
		switch c := raw[i]; {
		case c == '"':
			i = endOfString(raw, i)
		case c == ']' || c == '}':
			level = max(level-1, 0)
		case c == '[' || c == '{':
			level++
			if level <= levels {
				items[level] = 0
				total++
			}
		case c == ',' && level <= levels:
			items[level]++
			total++
			if items[level] >= maxItems {
				return fmt.Errorf("the body has a list of over %d items: split the request", maxItems)
			}
		}
	}
	if total > most {
		return fmt.Errorf("the body has over %d values: split the request", most)
	}
	return nil
}
