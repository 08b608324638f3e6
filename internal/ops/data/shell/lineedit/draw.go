package lineedit

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/width"
)

// Control sequences of xterm.
const (
	clearAll    = "\x1b[H\x1b[2J"
	clearRest   = "\x1b[J"
	markPastes  = "\x1b[?2004h" // so that a pasted tab completes nothing
	plainPastes = "\x1b[?2004l"
)

// draw shows the prompt and the line. If they do not fit the screen, it shows the part with the cursor.
func (e *Editor) draw(prompt string) error {
	columns, rows := e.Size()
	text := slices.Concat([]rune(prompt), e.line.text, []rune{' '}) // the cursor needs a cell at the end
	cursor := len([]rune(prompt)) + e.line.cursor
	starts := append(rowStarts(text, columns), len(text))
	row := len(rowStarts(text[:cursor+1], columns)) - 1
	first := max(0, row-rows+1)
	end := min(first+rows, len(starts)-1)
	column := 0
	for _, r := range text[starts[row]:cursor] {
		column += cells(r)
	}
	out := markPastes + e.erase() + visible(string(text[starts[first]:starts[end]])) + move(end-1-row, column)
	e.shown = text[starts[first] : cursor+1]
	_, err := io.WriteString(e.Out, out)
	return err
}

// finish leaves the whole line on the screen, and the cursor below it.
func (e *Editor) finish(prompt, suffix string) error {
	out := plainPastes + e.erase() + prompt + visible(string(e.line.text)) + suffix + "\r\n"
	e.shown = nil
	_, err := io.WriteString(e.Out, out)
	return err
}

func (e *Editor) clearScreen() {
	_, _ = io.WriteString(e.Out, clearAll) // the next draw finds the error too
	e.shown = nil
}

// erase returns the sequence that erases what draw has shown. It counts rows at the current width,
// because terminals wrap their text again after a resize.
func (e *Editor) erase() string {
	if e.shown == nil {
		return ""
	}
	columns, _ := e.Size()
	return move(len(rowStarts(e.shown, columns))-1, 0) + clearRest
}

// move returns the sequence that moves the cursor up some rows, and to a column.
func move(up, column int) string {
	out := "\r"
	if up > 0 {
		out += fmt.Sprintf("\x1b[%dA", up)
	}
	if column > 0 {
		out += fmt.Sprintf("\x1b[%dC", column)
	}
	return out
}

// rowStarts returns the index of the first character in each row, as a terminal wraps text.
func rowStarts(text []rune, columns int) []int {
	starts := []int{0}
	used := 0
	for i, r := range text {
		n := cells(r)
		if used+n > columns {
			starts = append(starts, i)
			used = 0
		}
		used += n
	}
	return starts
}

// cells returns how many columns a character takes.
func cells(r rune) int {
	if r <= unicode.MaxLatin1 {
		return 1
	}
	switch kind := width.LookupRune(r).Kind(); {
	case isZeroWidth(r):
		return 0
	case kind == width.EastAsianWide, kind == width.EastAsianFullwidth:
		return 2
	}
	return 1
}

func isZeroWidth(r rune) bool {
	return r > unicode.MaxLatin1 && unicode.In(r, unicode.Mn, unicode.Me, unicode.Cf)
}

// visible replaces tabs and other control characters by spaces.
func visible(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, text)
}
