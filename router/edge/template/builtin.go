package template

import (
	"errors"
	"fmt"
	"reflect"
)

// index and slice replace the functions of text/template. Those fail beyond the end of a list or
// a text, so one machine with a short id or a missing label would stop the file.

// index returns an element of a list, a text or a row. A list of texts has the empty text
// beyond its end.
func index(item any, keys ...any) (any, error) {
	for _, key := range keys {
		if row, ok := item.(Row); ok {
			item = row[raw(key)]
			continue
		}
		list, at, err := listAndPositions(item, key)
		_, isTexts := item.([]Text)
		switch {
		case err != nil:
			return nil, err
		case 0 <= at[0] && at[0] < list.Len():
			item = list.Index(at[0]).Interface()
		case isTexts:
			item = Text("")
		default:
			return nil, fmt.Errorf("index %d is out of range for %d elements: put {{with …}} around a list that may be empty", at[0], list.Len())
		}
	}
	return item, nil
}

// slice returns the part of a list or a text from one position to another, as far as it exists.
func slice(item any, positions ...any) (any, error) {
	list, at, err := listAndPositions(item, positions...)
	if err != nil {
		return nil, err
	} else if len(at) > 3 { // a third position is a capacity, which a template cannot see
		return nil, errors.New("too many arguments: want a start and an end")
	}
	from, to := 0, list.Len()
	if len(at) > 1 {
		to = max(0, min(at[1], to))
	}
	if len(at) > 0 {
		from = max(0, min(at[0], to))
	}
	return list.Slice(from, to).Interface(), nil
}

func listAndPositions(item any, positions ...any) (list reflect.Value, at []int, _ error) {
	list = reflect.ValueOf(item)
	if list.Kind() != reflect.Slice && list.Kind() != reflect.String {
		return list, nil, fmt.Errorf("want a list or a string, not %T", item)
	}
	for _, p := range positions {
		switch v := reflect.ValueOf(p); {
		case v.CanInt():
			at = append(at, int(v.Int()))
		case v.CanUint():
			at = append(at, int(v.Uint()))
		default:
			return list, nil, fmt.Errorf("want a whole number as an index, not %T", p)
		}
	}
	return list, at, nil
}
