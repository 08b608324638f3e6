package cli

import (
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/ops/manual"
)

// pointToManual says where the manual is, if one of the texts names a page.
func pointToManual(w io.Writer, texts ...string) {
	if manual.IsNamedIn(texts...) {
		fmt.Fprintf(w, "\n%s\n", manual.Location)
	}
}

// failedLookup matches the text of a net.DNSError. Only the text gets through gRPC.
var failedLookup = regexp.MustCompile(`\blookup ([\w.-]+)(?: on \S+: |: no such host)`)

// explainLookup prints a remedy if an error is about a host name. Other programs may resolve that
// name through modules of the C library, which a static program cannot load.
func explainLookup(w io.Writer, errorText string) {
	if m := failedLookup.FindStringSubmatch(errorText); m != nil && !strings.Contains(errorText, "/etc/hosts") { // a child's log may have it
		fmt.Fprintf(w, "If the name %s is right but not in DNS, add it to /etc/hosts.\n", m[1])
	}
}
