package claims

import (
	"fmt"
	"regexp"
	"strings"
)

// claim is one section of the page. It has a block of sh with the command, and after that a
// block of text with the last output.
type claim struct {
	title   string
	command string
	short   string // arguments that are appended to the command in its short form
	timed   bool   // the command measures time
	output  [2]int // where the last output begins and ends in the page
}

var (
	heading = regexp.MustCompile(`(?m)^## (.+)$`)
	blocks  = regexp.MustCompile("(?s)\n```sh\n(.*?)\n```\n(.*?)```text\n(.*?)```\n")
	short   = regexp.MustCompile("The\\s+short\\s+form\\s+adds\\s+`([^`]+)`")
	timed   = regexp.MustCompile(`check\s+measures\s+time`)
)

// parse returns the claims of a page. Every section must be one.
func parse(page string) (claims []claim, err error) {
	heads := heading.FindAllStringSubmatchIndex(page, -1)
	for i, h := range heads {
		start, end := h[1], len(page)
		if i+1 < len(heads) {
			end = heads[i+1][0]
		}
		c, section := claim{title: page[h[2]:h[3]]}, page[start:end]
		at := blocks.FindStringSubmatchIndex(section)
		if at == nil || strings.Count(section, "```sh") > 1 {
			return nil, fmt.Errorf("section %q: want one sh code block, followed by a text code block", c.title)
		}
		c.command, c.output = section[at[2]:at[3]], [2]int{start + at[6], start + at[7]}
		if m := short.FindStringSubmatch(section); m != nil {
			c.short = m[1]
		}
		c.timed = timed.MatchString(section)
		claims = append(claims, c)
	}
	return claims, nil
}

// script returns the claim's command for bash.
func (c claim) script(short bool) string {
	if short && c.short != "" {
		return c.command + " " + c.short
	}
	return c.command
}

// withOutput returns the page with a new output of one claim.
func (c claim) withOutput(page, output string) string {
	return page[:c.output[0]] + output + page[c.output[1]:]
}
