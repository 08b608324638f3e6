// Package jsonhelp adds the section "JSON output" to the help of a command. That section is the
// reference for the keys that the command prints.
//
// A section is written as lines. "keys | meaning" describes one or more keys, separated by commas;
// the meaning may be empty. Keys that are indented belong to the objects of the key above them.
// " | text" lists one possible value of the key above it. Any other line is a paragraph. The package
// aligns and wraps the lines.
package jsonhelp

import (
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
)

const (
	annotation    = "json-output"
	width         = 80
	margin        = "  "
	meaningColumn = 26
)

// Section returns the Annotations of a command whose section consists of these parts.
func Section(parts ...string) map[string]string {
	trimmed := make([]string, len(parts))
	for i, part := range parts {
		trimmed[i] = strings.Trim(part, "\n")
	}
	return map[string]string{annotation: strings.Join(trimmed, "\n\n")}
}

// Keys returns the keys that the section of c describes.
func Keys(c *cobra.Command) []string {
	var all []string
	for line := range strings.Lines(c.Annotations[annotation]) {
		if keys, _, ok := strings.Cut(line, "|"); ok {
			all = append(all, strings.Fields(strings.ReplaceAll(keys, ",", " "))...)
		}
	}
	return all
}

// Text returns the section of c without a heading, or "" if c has none.
func Text(c *cobra.Command) string {
	var b strings.Builder
	for line := range strings.Lines(c.Annotations[annotation]) {
		for _, out := range layOut(line) {
			b.WriteString(out + "\n")
		}
	}
	return b.String()
}

// layOut returns the printed lines for one line of a section.
func layOut(line string) []string {
	if strings.Trim(line, " |\n") == "" {
		return []string{""}
	}
	keys, meaning, _ := strings.Cut(line, "|")
	if strings.TrimSpace(keys) == "" {
		item := wrap(meaning, strings.Repeat(" ", meaningColumn+2))
		item[0] = item[0][:meaningColumn] + "- " + item[0][meaningColumn+2:]
		return item
	}
	indent := keys[:len(keys)-len(strings.TrimLeft(keys, " "))]
	left := wrap(keys, margin+indent)
	right := wrap(meaning, strings.Repeat(" ", meaningColumn))
	if len(left) == 1 && len(right) > 0 && len(left[0])+2 <= meaningColumn {
		right[0] = left[0] + right[0][len(left[0]):]
		return right
	}
	return append(left, right...)
}

// wrap breaks a text into lines that begin with indent.
func wrap(text, indent string) (lines []string) {
	for word := range strings.FieldsSeq(text) {
		if last := len(lines) - 1; last >= 0 && utf8.RuneCountInString(lines[last]+" "+word) <= width {
			lines[last] += " " + word
		} else {
			lines = append(lines, indent+word)
		}
	}
	return lines
}
