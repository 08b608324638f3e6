// Package textfile reads text files as UTF-8. A file is in UTF-8, or in UTF-16
// with a byte order mark. Anything else is an error that names its line: no
// encoding is guessed, and no character is replaced.
package textfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
)

// Limit is the largest file that Read accepts, in bytes. Settings, certificates
// and SQL are far smaller.
const Limit = 16 << 20

// ErrTooLarge refuses a file above Limit.
var ErrTooLarge = fmt.Errorf("larger than %d MiB", Limit>>20)

// errEncoding refuses bytes that are not text. A NUL byte is not text: UTF-16
// without a byte order mark would otherwise pass for UTF-8.
var errEncoding = errors.New("not UTF-8 text, or has a NUL byte: save the file as plain text in UTF-8, or convert it: " +
	"iconv -f ENCODING -t UTF-8 FILE > NEW, with the file's encoding, such as WINDOWS-1252 or UTF-16LE")

// Reader returns the text of r without its byte order mark, and with the line
// ends of the file. An error may follow the first part of a line.
func Reader(r io.Reader) io.Reader {
	return &reader{from: bufio.NewReader(r)}
}

// Lines is like Reader, but every line ends in "\n", also if it ends in "\r\n"
// or "\r" in the file.
func Lines(r io.Reader) io.Reader {
	return &reader{from: bufio.NewReader(r), unixLines: true}
}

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

// Text converts data as Lines does. It is for files whose line ends have no
// meaning: settings, certificates, schemas, scripts, lists.
func Text(data []byte) (string, error) {
	if len(data) > Limit {
		return "", ErrTooLarge
	}
	text, err := io.ReadAll(Lines(bytes.NewReader(data)))
	if err != nil {
		return "", err
	}
	return strings.ReplaceAll(string(text), "\n\ufeff", "\n"), nil // byte order marks from files that were joined
}
