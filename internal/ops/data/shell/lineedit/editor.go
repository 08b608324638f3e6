// Package lineedit reads lines from a terminal, with the common keys of readline, a history and
// completion. The caller puts the terminal into raw mode.
//
// The editor in golang.org/x/term does not suit an SQL shell. It silently drops input beyond 4,096
// characters, takes Ctrl-C for the end of input, misplaces the cursor after wide characters, and
// cannot search.
package lineedit

import (
	"bufio"
	"errors"
	"io"
	"slices"
	"strings"
)

// ErrCanceled says that the user has pressed Ctrl-C.
var ErrCanceled = errors.New("canceled")

// Editor reads lines. All exported fields are required. It is not safe for concurrent use.
type Editor struct {
	In      *bufio.Reader
	Out     io.Writer
	Size    func() (columns, rows int)
	History *History
	// Complete returns the texts that may replace the text before the cursor.
	Complete func(before string) []string
	// MaxLine is in characters. A longer line is cut to MaxLine+1, so that the caller can refuse it.
	MaxLine int

	line    line
	shown   []rune // on the screen, up to and including the cursor's cell
	cut     []rune // what Ctrl-Y inserts
	cutting bool   // the last key has cut text, so the next cut adds to it
	pasting bool
	unread  key // the key that ended a search or a completion; zero if none

	recalled []string // the typed text, and then the entries that Up shows
	age      int      // index of the shown one
}

// ReadLine shows a prompt and returns the next line. Ctrl-D on an empty line gives io.EOF.
func (e *Editor) ReadLine(prompt string) (string, error) {
	e.line = line{}
	e.cutting = false
	e.recalled = nil
	for {
		k := e.nextKey(prompt)
		switch {
		case k == keyEnter:
			return string(e.line.text), e.finish(prompt, "")
		case k == keyCancel:
			e.pasting = false
			return "", errors.Join(ErrCanceled, e.finish(prompt, "^C"))
		case k == keyClosed, k == keyDeleteOrEnd && len(e.line.text) == 0:
			_ = e.finish(prompt, "") // the terminal may be gone
			return "", io.EOF
		}
		e.cutting = e.cutText(k)
		e.edit(prompt, k)
	}
}

// nextKey waits for a key. It draws only if no input is waiting, so that a long paste is fast.
func (e *Editor) nextKey(prompt string) key {
	if k := e.unread; k != 0 {
		e.unread = 0
		return k
	}
	if e.In.Buffered() == 0 && e.draw(prompt) != nil {
		return keyClosed
	}
	return readKey(e.In)
}

func (e *Editor) edit(prompt string, k key) {
	l := &e.line
	if k.isText() || k == keyTab && e.pasting {
		e.insert(rune(k))
		return
	}
	switch k {
	case keyLeft:
		l.cursor = l.left()
	case keyRight:
		l.cursor = l.right()
	case keyWordLeft:
		l.cursor = l.wordLeft()
	case keyWordRight:
		l.cursor = l.wordRight()
	case keyHome:
		l.cursor = 0
	case keyEnd:
		l.cursor = len(l.text)
	case keyBackspace:
		l.deleteTo(l.left())
	case keyDelete, keyDeleteOrEnd:
		l.deleteTo(l.right())
	case keyTranspose:
		l.transpose()
	case keyYank:
		e.insert(e.cut...)
	case keyClear:
		e.clearScreen()
	case keyPasteStart, keyPasteEnd:
		e.pasting = k == keyPasteStart
	case keyTab:
		e.complete(prompt)
	case keyUp:
		e.browse(1)
	case keyDown:
		e.browse(-1)
	case keySearch:
		e.search()
	}
}

func (e *Editor) insert(text ...rune) {
	room := max(0, e.MaxLine+1-len(e.line.text))
	e.line.insert(text[:min(len(text), room)])
}

// cutText reports whether k is a key that cuts text, and cuts it.
func (e *Editor) cutText(k key) bool {
	var to int
	switch k {
	case keyCutToStart:
		to = 0
	case keyCutToEnd:
		to = len(e.line.text)
	case keyCutWordLeft:
		to = e.line.wordLeft()
	case keyCutWordRight:
		to = e.line.wordRight()
	default:
		return false
	}
	if !e.cutting {
		e.cut = nil
	}
	if to < e.line.cursor {
		e.cut = append(e.line.deleteTo(to), e.cut...)
	} else {
		e.cut = append(e.cut, e.line.deleteTo(to)...)
	}
	return true
}

// complete shows one completion after another, until the user presses another key than Tab.
func (e *Editor) complete(prompt string) {
	typed := e.line
	offers := e.Complete(string(typed.text[:typed.cursor]))
	for i := 0; len(offers) > 0; i %= len(offers) {
		e.line = lineOf(offers[i])
		e.line.text = append(e.line.text, typed.text[typed.cursor:]...)
		switch k := e.nextKey(prompt); k {
		case keyTab:
			i++
		case keyBackTab:
			i += len(offers) - 1
		case keyAbort, keyEscape:
			e.line = typed
			return
		default:
			e.unread = k
			return
		}
	}
}

// browse moves through the entries of the history that start with the typed text. After an edit,
// it starts again with the new text.
func (e *Editor) browse(older int) {
	if text := string(e.line.text); e.recalled == nil || e.recalled[e.age] != text {
		e.recalled = slices.Insert(e.History.find(text, strings.HasPrefix), 0, text)
		e.age = 0
	}
	e.age = max(0, min(e.age+older, len(e.recalled)-1))
	e.line = lineOf(e.recalled[e.age])
}

// search shows the newest entry of the history that contains what the user types.
func (e *Editor) search() {
	typed := e.line
	pattern := slices.Clone(typed.text)
	for i := 0; ; {
		e.line = line{}
		if entries := e.History.find(string(pattern), strings.Contains); len(entries) > 0 && len(pattern) > 0 {
			i = max(0, min(i, len(entries)-1))
			e.line = lineOf(entries[i])
		}
		switch k := e.nextKey("search '" + string(pattern) + "': "); {
		case k == keySearch:
			i++
		case k == keySearchNewer:
			i--
		case k == keyBackspace:
			pattern = pattern[:max(0, len(pattern)-1)]
			i = 0
		case k.isText() && len(pattern) < e.MaxLine:
			pattern = append(pattern, rune(k))
			i = 0
		case k == keyPasteStart, k == keyPasteEnd:
			e.pasting = k == keyPasteStart
		case k == keyAbort:
			e.line = typed
			return
		default:
			e.unread = k
			return
		}
	}
}
