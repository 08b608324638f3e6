package trait

import (
	"cmp"
	"strings"
	"unicode"
)

// MaxRelease is the limit of a release, in bytes.
const MaxRelease = 64

// ReleaseOf returns the release of a machine: its trait Release, or else its image. The result is printable.
// Of a long text it keeps the end, where an image has its tag. It allocates only if it changes the text.
func ReleaseOf(release, image string) string {
	const cutMark = "..."
	release = cmp.Or(release, image)
	if len(release) > MaxRelease {
		release = cutMark + release[len(release)-MaxRelease+len(cutMark):]
	}
	printable := func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}
	return strings.TrimSpace(strings.Map(printable, strings.ToValidUTF8(release, "")))
}
