package internal

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// everydayTerms are in the glossary, but the guides mostly use them as any engineer would.
var everydayTerms = []string{"alarm", "directory", "expired", "fleet", "forward", "source", "warning"}

var (
	conceptsRow   = regexp.MustCompile(`(?m)^\| \*\*(.*?)\*\* \|`)
	glossaryEntry = regexp.MustCompile(`(?m)^- \*\*(.*?)\*\*:`)
	linkTarget    = regexp.MustCompile(`\]\([^)]*\)`)
	linkOrItalics = regexp.MustCompile(`\[[^\]]*\]|(?:^|[^*])\*[^*]+\*(?:[^*]|$)`)
)

// A reader of a guide knows only the terms of the concepts page. The paragraph that first uses another
// term must link it, or define it in italics.
func TestGuidesLinkOrDefineTheirOtherTerms(t *testing.T) {
	pages := manual(t)
	known := conceptsRow.FindAllStringSubmatch(pages[filepath.Join(root, "docs/concepts.md")], -1)
	if len(known) == 0 || len(known) > 12 {
		t.Fatalf("docs/concepts.md has %d terms, want at most a dozen", len(known))
	}
	for _, entry := range glossaryEntry.FindAllStringSubmatch(pages[filepath.Join(root, "docs/glossary.md")], -1) {
		term := entry[1]
		if slices.Contains(everydayTerms, term) || slices.ContainsFunc(known, func(row []string) bool { return row[1] == term }) {
			continue
		}
		use := regexp.MustCompile(`(?i)\b` + term + `(s|d|ed|ions?)?\b`)
		for path, text := range pages {
			if filepath.Base(filepath.Dir(path)) != "guides" {
				continue
			}
			paragraph := firstParagraphWith(use, text)
			if paragraph != "" && !slices.ContainsFunc(linkOrItalics.FindAllString(paragraph, -1), use.MatchString) {
				t.Errorf("%s neither links nor defines %q where it first uses it:\n%s", path, term, paragraph)
			}
		}
	}
}

// firstParagraphWith ignores headings, code and the targets of links.
func firstParagraphWith(use *regexp.Regexp, page string) string {
	prose := linkTarget.ReplaceAllString(heading.ReplaceAllString(code.ReplaceAllString(page, ""), ""), "]")
	for paragraph := range strings.SplitSeq(prose, "\n\n") {
		if use.MatchString(paragraph) {
			return paragraph
		}
	}
	return ""
}
