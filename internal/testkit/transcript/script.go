package transcript

import (
	"errors"
	"fmt"
	"hash/crc32"
	"strings"
)

// Script returns bash commands for the block, for a test that pastes many blocks into one shell. The
// replacer fills in the reader's own names. If the page shows an output, the commands run without
// bash's trace, between two marks that [CheckScript] finds. They can read that output in $page_shows.
func (b Block) Script(names *strings.Replacer) string {
	commands := names.Replace(b.Commands)
	if b.Output == "" {
		return commands
	}
	quoted := "'" + strings.ReplaceAll(b.Output, "'", `'\''`) + "'"
	return fmt.Sprintf("{ options=$-; set +x; } 2>/dev/null; page_shows=%s\necho '%s'\n{\n%s} 2>&1\necho '%s'; [[ $options != *x* ]] || set -x\n",
		quoted, b.mark("begin"), commands, b.mark("end"))
}

func (b Block) mark(side string) string {
	return fmt.Sprintf("== %s of output %08x ==", side, crc32.ChecksumIEEE([]byte(b.Commands+b.Output)))
}

// CheckScript checks blocks against all that a shell printed, which ran their scripts in this order.
func CheckScript(blocks []Block, printed string) error {
	var errs []error
	for _, b := range blocks {
		if b.Output == "" {
			continue
		}
		_, rest, _ := strings.Cut(printed, b.mark("begin"))
		own, rest, ended := strings.Cut(rest, b.mark("end"))
		if !ended {
			errs = append(errs, fmt.Errorf("these commands did not run to their end:\n%s", b.Commands))
			continue
		}
		errs = append(errs, b.Check(own))
		printed = rest
	}
	return errors.Join(errs...)
}
