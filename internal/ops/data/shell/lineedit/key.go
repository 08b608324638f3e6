package lineedit

import (
	"bufio"
	"unicode"
)

// key is a character, a control character, or a negative number for a key that has neither.
type key rune

// ctrl turns a letter into its control character.
const ctrl key = 0x1f

const (
	keyHome        = ctrl & 'A'
	keyLeft        = ctrl & 'B'
	keyCancel      = ctrl & 'C'
	keyDeleteOrEnd = ctrl & 'D'
	keyEnd         = ctrl & 'E'
	keyRight       = ctrl & 'F'
	keyAbort       = ctrl & 'G'
	keyBackspace   = ctrl & 'H'
	keyTab         = ctrl & 'I'
	keyCutToEnd    = ctrl & 'K'
	keyClear       = ctrl & 'L'
	keyEnter       = ctrl & 'M'
	keyDown        = ctrl & 'N'
	keyUp          = ctrl & 'P'
	keySearch      = ctrl & 'R'
	keySearchNewer = ctrl & 'S'
	keyTranspose   = ctrl & 'T'
	keyCutToStart  = ctrl & 'U'
	keyCutWordLeft = ctrl & 'W'
	keyYank        = ctrl & 'Y'
	keyEscape      = ctrl & '['
)

const (
	keyClosed key = -1 - iota // the terminal is gone
	keyDelete
	keyWordLeft
	keyWordRight
	keyCutWordRight
	keyBackTab
	keyPasteStart
	keyPasteEnd
)

func (k key) isText() bool { return k > 0 && !unicode.IsControl(rune(k)) }

// sequences has the bytes that terminals send after an escape character.
var sequences = map[string]key{
	"[A": keyUp, "[B": keyDown, "[C": keyRight, "[D": keyLeft,
	"OA": keyUp, "OB": keyDown, "OC": keyRight, "OD": keyLeft,
	"[H": keyHome, "OH": keyHome, "[1~": keyHome, "[7~": keyHome,
	"[F": keyEnd, "OF": keyEnd, "[4~": keyEnd, "[8~": keyEnd,
	"b": keyWordLeft, "[1;5D": keyWordLeft, "[1;3D": keyWordLeft, "Od": keyWordLeft,
	"f": keyWordRight, "[1;5C": keyWordRight, "[1;3C": keyWordRight, "Oc": keyWordRight,
	"d": keyCutWordRight, "\x7f": keyCutWordLeft, "[3~": keyDelete, "[Z": keyBackTab,
	"[200~": keyPasteStart, "[201~": keyPasteEnd,
}

// maxSequence is longer than the sequence of any key.
const maxSequence = 32

// readKey returns the next key, or zero for an unknown one.
func readKey(in *bufio.Reader) key {
	r, _, err := in.ReadRune()
	switch {
	case err != nil:
		return keyClosed
	case r == '\n':
		return keyEnter
	case r == '\x7f':
		return keyBackspace
	case key(r) == keyEscape:
		return readSequence(in)
	}
	return key(r)
}

// readSequence reads what follows an escape character. It has no timeout, so a slow connection
// cannot turn a key into text. The key Esc itself therefore takes effect with the next key.
func readSequence(in *bufio.Reader) key {
	var sequence []byte
	for len(sequence) < maxSequence {
		b, err := in.ReadByte()
		if err != nil {
			return keyClosed
		}
		sequence = append(sequence, b)
		if k, ok := sequences[string(sequence)]; ok {
			return k
		}
		if b < ' ' || sequence[0] != '[' && sequence[0] != 'O' {
			_ = in.UnreadByte() // it cannot fail after a read
			return keyEscape
		}
		if len(sequence) > 1 && b >= '@' { // the final byte, by ECMA-48
			break
		}
	}
	return 0
}
