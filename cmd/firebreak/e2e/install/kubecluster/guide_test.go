//go:build idle

package kubecluster

import (
	"regexp"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/transcript"
)

const (
	regionGuide = "kubernetes.md"
	fleetGuide  = "kubernetes-fleet.md"
)

// exampleImage matches the image that the guides push and run.
var exampleImage = regexp.MustCompile(`registry\.example\.com/firebreak:[\w.]+`)

// block returns the first shell block of a page in docs/guides that contains a text.
func (w *world) block(page, text string) transcript.Block {
	w.t.Helper()
	for _, block := range transcript.Read(w.t, repository+"docs/guides/"+page) {
		if strings.Contains(block.Commands, text) {
			return block
		}
	}
	w.t.Fatalf("%s has no block with %q", page, text)
	return transcript.Block{}
}

// pasteBlock pastes a block of the region's guide as the operator, with the tests' own image. Each pair
// of fill is a placeholder and its value.
func (w *world) pasteBlock(text string, fill ...string) {
	w.t.Helper()
	commands := exampleImage.ReplaceAllString(w.block(regionGuide, text).Commands, firebreakImage)
	w.paste(w.global, commands, append(fill, "rollout status", "rollout status --timeout 3m")...)
}

// awaitShownOutput repeats a block that only reads, until it prints what its page shows.
func (w *world) awaitShownOutput(page, text string) {
	w.t.Helper()
	block := w.block(page, text)
	if block.Output == "" {
		w.t.Fatalf("%s shows no output for %q", page, text)
	}
	harness.AwaitCommands(w.t, text+" prints what the guide shows", func() error {
		return block.Check(w.paste(w.global, "{\n"+block.Commands+"} 2>&1 || true"))
	})
}
