package trait

import (
	"strings"

	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
)

// MaxRelease is the limit of a release, in bytes.
const MaxRelease = 64

// ReleaseOf returns the release of a machine: its trait Release, or else its image. The result is printable.
// Of a long text it keeps the end, where an image has its tag. It allocates nothing for short ASCII text.
func ReleaseOf(release, image string) string {
	if release == "" {
		release = image
	}
	isUnusual := func(r rune) bool { return r < ' ' || r > '~' }
	if len(release) <= MaxRelease && !strings.ContainsFunc(release, isUnusual) {
		return strings.TrimSpace(release)
	}
	const cutMark = "..."
	if len(release) > MaxRelease {
		release = cutMark + strings.ToValidUTF8(release[len(release)-MaxRelease+len(cutMark):], "")
	}
	return printable.Clip(release, MaxRelease)
}
