package compat_test

import "strings"

// cutOffs is a log writer that waits for one message.
type cutOffs struct{ seen chan string }

func (c cutOffs) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "stopped reading") {
		select {
		case c.seen <- string(line):
		default:
		}
	}
	return len(line), nil
}
