package table

import (
	"encoding/json"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// encodeList returns the JSON text of a list; an empty one is "[]".
func encodeList[T any](items []T) record.Value {
	if len(items) == 0 {
		return record.Of("[]")
	}
	b, err := json.Marshal(items)
	if err != nil {
		panic(err) // strings and numbers always marshal
	}
	return record.Of(string(b))
}

// A cutter reads one item in the usual form of encodeList from the start of text. It refuses other
// forms, even valid ones.
type cutter[T any] func(text string) (item T, rest string, ok bool)

// decodeList parses a JSON list. It returns nil for an empty list, and false if the text is invalid.
// Every write and read of a machine decodes two lists, so only unusual ones go to package json.
// It may overwrite spare.
func decodeList[T any](spare []T, text string, cut cutter[T]) ([]T, bool) {
	if items, ok := cutList(spare[:0], text, cut); ok {
		return items, true
	}
	var items []T
	if err := json.Unmarshal([]byte(text), &items); err != nil || len(items) == 0 {
		return nil, err == nil
	}
	return items, true
}

func cutList[T any](items []T, text string, cut cutter[T]) (_ []T, ok bool) {
	if text == "[]" {
		return nil, true
	}
	rest, more := strings.CutPrefix(text, "[")
	for more {
		item, after, ok := cut(rest)
		if !ok {
			break
		}
		items = append(items, item)
		if after == "]" {
			return items, true
		}
		rest, more = strings.CutPrefix(after, ",")
	}
	return nil, false
}

// cutString reads a string of printable ASCII without escapes.
func cutString(text string) (item, rest string, ok bool) {
	text, ok = strings.CutPrefix(text, `"`)
	for i := 0; ok && i < len(text); i++ {
		c := text[i]
		if c == '"' {
			return text[:i], text[i+1:], true
		}
		ok = c >= ' ' && c <= '~' && c != '\\'
	}
	return "", "", false
}

func cutService(text string) (s Service, rest string, ok bool) {
	portKey := `{"port":`
	if after, named := strings.CutPrefix(text, `{"name":`); named {
		s.Name, text, _ = cutString(after) // on failure, text is empty
		portKey = `,"port":`
	}
	text, ok = strings.CutPrefix(text, portKey)
	end := strings.IndexAny(text, ",}")
	if !ok || end < 0 || text[0] == '0' {
		return s, "", false
	}
	port, err := strconv.ParseUint(text[:end], 10, 32)
	s.Port = uint32(port)
	text, hasProtocol := strings.CutPrefix(text[end:], `,"protocol":`)
	if hasProtocol {
		s.Protocol, text, _ = cutString(text)
	}
	rest, ok = strings.CutPrefix(text, "}")
	return s, rest, ok && err == nil
}
