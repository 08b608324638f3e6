// Package backend has what templates, DNS, xDS and the gRPC resolver share besides the rule
// of package endpoint: which apps an edge offers, when an answer may be used, and a name for
// each machine that is safe everywhere.
//
// This package is not a supported API: any release may change it.
package backend

import (
	"encoding/binary"
	"encoding/hex"

	"github.com/zeebo/xxh3"

	"github.com/firebreak-dev/firebreak/router/catalog"
)

// maxLabelID is how many bytes of a machine's id its label shows.
const maxLabelID = 24

// Label returns a DNS label that names a machine on its worker: the letters and digits of
// the start of its id, and a hash that keeps it apart from other machines.
func Label(e *catalog.Endpoint) string { return string(AppendLabel(make([]byte, 0, 64), e)) }

// AppendLabel appends the Label of a machine.
func AppendLabel(label []byte, e *catalog.Endpoint) []byte {
	start := len(label)
	for _, c := range []byte(e.Machine[:min(len(e.Machine), maxLabelID)]) {
		switch {
		case 'a' <= c && c <= 'z', '0' <= c && c <= '9':
			label = append(label, c)
		case 'A' <= c && c <= 'Z':
			label = append(label, c-'A'+'a')
		case len(label) > start && label[len(label)-1] != '-':
			label = append(label, '-')
		}
	}
	if len(label) > start && label[len(label)-1] != '-' {
		label = append(label, '-')
	}
	var hash [8]byte
	binary.BigEndian.PutUint64(hash[:], xxh3.HashStringSeed(e.Machine, xxh3.HashStringSeed(e.Worker, xxh3.HashString(e.Region))))
	return hex.AppendEncode(label, hash[:6])
}
