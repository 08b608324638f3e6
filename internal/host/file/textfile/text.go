package textfile

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"
)

// Limit is the largest file that Read accepts, in bytes. Settings, certificates
// and SQL are far smaller.
const Limit = 16 << 20

// ErrTooLarge refuses a file above Limit.
var ErrTooLarge = fmt.Errorf("larger than %d MiB", Limit>>20)

// Read returns the text of the file at path, converted by Text.
func Read(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer func() { _ = f.Close() }()
	text, err := ReadAll(f)
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

// ReadAll returns the text of r, converted by Text.
func ReadAll(r io.Reader) (string, error) {
	data, err := io.ReadAll(io.LimitReader(r, Limit+1))
	if err != nil {
		return "", err
	}
	return Text(data)
}

// Text converts data to UTF-8 with lines that end in "\n". It is for files
// whose line ends have no meaning: settings, certificates, schemas, scripts,
// lists. For data that is not text, the error names the format and how to
// convert it.
func Text(data []byte) (string, error) {
	if len(data) > Limit {
		return "", ErrTooLarge
	}
	data, err := io.ReadAll(io.LimitReader(Reader(bytes.NewReader(data)), Limit+1))
	if err != nil {
		return "", err
	}
	if len(data) > Limit {
		return "", ErrTooLarge
	}
	text := strings.ReplaceAll(string(data), "\r\n", "\n")
	text = strings.ReplaceAll(text, "\r", "\n")
	text = strings.ReplaceAll(text, "\n\ufeff", "\n") // byte order marks from files that were joined
	for i, line := range strings.Split(text, "\n") {
		if !utf8.ValidString(line) {
			return "", fmt.Errorf("line %d is %w", i+1, ErrEncoding)
		}
		if strings.ContainsRune(line, 0) {
			return "", fmt.Errorf("line %d contains a NUL byte: this is not a text file", i+1)
		}
	}
	return text, nil
}
