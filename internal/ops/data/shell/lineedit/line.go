package lineedit

import (
	"slices"
	"unicode"
)

// line is a text with a cursor. A character and its combining marks count as one.
type line struct {
	text   []rune
	cursor int // from 0 to len(text)
}

// lineOf returns a line with the cursor at its end.
func lineOf(s string) line {
	text := []rune(s)
	return line{text, len(text)}
}

func (l *line) left() int  { return max(0, l.skipLeft(l.cursor, isZeroWidth)-1) }
func (l *line) right() int { return l.skipRight(min(l.cursor+1, len(l.text)), isZeroWidth) }

func (l *line) wordLeft() int  { return l.skipLeft(l.skipLeft(l.cursor, unicode.IsSpace), isInWord) }
func (l *line) wordRight() int { return l.skipRight(l.skipRight(l.cursor, unicode.IsSpace), isInWord) }

func isInWord(r rune) bool { return !unicode.IsSpace(r) }

func (l *line) skipLeft(i int, skip func(rune) bool) int {
	for i > 0 && skip(l.text[i-1]) {
		i--
	}
	return i
}

func (l *line) skipRight(i int, skip func(rune) bool) int {
	for i < len(l.text) && skip(l.text[i]) {
		i++
	}
	return i
}

func (l *line) insert(text []rune) {
	l.text = slices.Insert(l.text, l.cursor, text...)
	l.cursor += len(text)
}

// deleteTo deletes and returns the text between the cursor and index i.
func (l *line) deleteTo(i int) []rune {
	end := max(i, l.cursor)
	l.cursor = min(i, l.cursor)
	deleted := slices.Clone(l.text[l.cursor:end])
	l.text = slices.Delete(l.text, l.cursor, end)
	return deleted
}

// transpose swaps the characters around the cursor, or the last two.
func (l *line) transpose() {
	if l.cursor == len(l.text) {
		l.cursor = l.left()
	}
	moved := l.deleteTo(l.left())
	l.cursor = l.right()
	l.insert(moved)
}
