package cli

import (
	"fmt"
	"strconv"
)

// format is the output format of an answer.
type format string

const (
	formatTable  format = "table"  // for people; may change between versions
	formatJSON   format = "json"   // one document, on one line
	formatNDJSON format = "ndjson" // one document per line, printed as it arrives
)

func formats() []string {
	return []string{string(formatTable), string(formatJSON), string(formatNDJSON)}
}

// Set implements pflag.Value.
func (f *format) Set(s string) error {
	switch v := format(s); v {
	case formatTable, formatJSON, formatNDJSON:
		*f = v
		return nil
	}
	return fmt.Errorf("want table, json or ndjson")
}

// String implements pflag.Value.
func (f *format) String() string { return string(*f) }

// Type implements pflag.Value.
func (*format) Type() string { return "format" }

// jsonFlag is the flag --json, which sets the format.
type jsonFlag struct{ *format }

// Set implements pflag.Value.
func (f jsonFlag) Set(text string) error {
	on, err := strconv.ParseBool(text)
	if err == nil && on {
		*f.format = formatJSON
	}
	return err
}

// Type implements pflag.Value. For the type bool, the flag takes no value.
func (jsonFlag) Type() string { return "bool" }

// String implements pflag.Value.
func (jsonFlag) String() string { return "false" }
