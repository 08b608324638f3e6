package jsonvalue

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// CheckLine returns an error if a line is not exactly one JSON object, or
// contains text that encoding/json would silently change. The error says how to
// fix the file.
func CheckLine(line []byte) error {
	line = bytes.TrimSpace(line)
	if bytes.HasPrefix(line, []byte("[")) {
		return errors.New("is a list, not a JSON object: write one object per line (jq -c '.[]')")
	}
	if !bytes.HasPrefix(line, []byte("{")) {
		return errors.New("is not a JSON object")
	}
	if err := CheckUnicode(line); err != nil {
		return err
	}
	d := json.NewDecoder(bytes.NewReader(line))
	var object json.RawMessage
	switch err := d.Decode(&object); {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New("bad JSON: the object does not end on its line (jq -c . writes one per line)")
	case err != nil:
		return fmt.Errorf("bad JSON: %w", err)
	}
	if rest := bytes.TrimSpace(line[d.InputOffset():]); len(rest) > 0 {
		return fmt.Errorf("bad JSON: %.20q follows the object: write one object per line (jq -c .)", rest)
	}
	return nil
}
