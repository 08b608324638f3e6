package identity

import (
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"

	"github.com/firebreak-dev/firebreak/internal/host/file/textfile"
)

// readText returns the text of a PEM file, in any encoding that textfile reads.
func readText(path string) (string, error) {
	f, err := os.Open(path)
	if errors.Is(err, os.ErrPermission) {
		return "", fmt.Errorf("%w for user %d (this process runs as that user)", err, os.Getuid())
	} else if err != nil {
		return "", err
	}
	defer func() { _ = f.Close() }()
	data, err := io.ReadAll(io.LimitReader(f, textfile.Limit+1))
	if err != nil {
		return "", err
	}
	if len(data) > 1 && data[0] == asn1Sequence && data[1] >= 0x80 {
		return "", fmt.Errorf("%s is binary (DER or PKCS #12), want PEM: convert it with openssl x509 -inform DER, openssl pkey -inform DER or openssl pkcs12 -nodes", path)
	}
	text, err := textfile.Text(data)
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

// asn1Sequence is the first byte of every certificate and key in DER. The
// second byte encodes a length above 127.
const asn1Sequence = 0x30

const (
	begin = "-----BEGIN "
	end   = "-----END "
)

// blocks returns every PEM block of a text. Blocks may be indented, and may
// follow each other without a line end, as after `cat`. A block that cannot be
// read is an error that names its line: skipping it could silently drop one of
// several authorities.
func blocks(text string) ([]*pem.Block, error) {
	var out []*pem.Block
	var open strings.Builder // lines of the current block
	first := 0               // line at which the current block begins; 0 between blocks
	for i, line := range strings.Split(text, "\n") {
		for line := range strings.SplitSeq(strings.ReplaceAll(line, "-----"+begin, "-----\n"+begin), "\n") {
			line = strings.TrimFunc(line, func(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' })
			switch {
			case strings.HasPrefix(line, begin) && strings.Contains(line, end):
				return nil, fmt.Errorf("line %d: BEGIN and END are on the same line: the line breaks were lost, as happens with an unquoted shell variable; write the file with printf '%%s\\n' \"$TEXT\"", i+1)
			case strings.HasPrefix(line, begin) && first == 0:
				first = i + 1
			case strings.Contains(line, begin) && first == 0:
				return nil, fmt.Errorf("line %d: BEGIN must start its line", i+1)
			case strings.Contains(line, begin):
				return nil, fmt.Errorf("line %d: the PEM block that begins there has no END", first)
			case first == 0:
				continue // text between blocks
			}
			open.WriteString(line + "\n")
			if !strings.HasPrefix(line, end) {
				continue
			}
			block, _ := pem.Decode([]byte(open.String()))
			if block == nil {
				return nil, fmt.Errorf("line %d: the PEM block that begins there is damaged", first)
			}
			out, first = append(out, block), 0
			open.Reset()
		}
	}
	if first != 0 {
		return nil, fmt.Errorf("line %d: the PEM block that begins there has no END: the file is truncated", first)
	}
	return out, nil
}
