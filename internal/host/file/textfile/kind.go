package textfile

import (
	"bytes"
	"fmt"
	"strings"
)

// KindError refuses a file that is not text. It says what the file is and how
// to get text from it.
type KindError struct{ Is, Remedy string }

func (e *KindError) Error() string { return fmt.Sprintf("this is %s, not text: %s", e.Is, e.Remedy) }

const asCSV = "open it and save it as CSV UTF-8"

// kinds lists formats that people mistake for text, with the bytes at which
// they begin.
var kinds = []struct {
	head string
	KindError
}{
	{"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1", KindError{"an old Excel or Word file", asCSV + " or as plain text"}},
	{"%PDF-", KindError{"a PDF file", "ask for the data as CSV or text, or copy it into a text file"}},
	{"{\\rtf", KindError{"a rich text file", "open it and save it as plain text (in TextEdit: Format > Make Plain Text)"}},
	{"SQLite format 3\x00", KindError{"an SQLite database", "'firebreak import sqlite' reads its tables"}},
	{"(\xb5/\xfd", KindError{"compressed with zstd", "decompress it first: zstd -d FILE"}},
	{"\xfd7zXZ\x00", KindError{"compressed with xz", "decompress it first: xz -d FILE"}},
	{"BZh91AY&SY", KindError{"compressed with bzip2", "decompress it first: bzip2 -d FILE"}},
	{"\x04\x22\x4d\x18", KindError{"compressed with lz4", "decompress it first: lz4 -d FILE"}},
	{"7z\xbc\xaf'\x1c", KindError{"a 7z archive", "unpack it first: 7z x FILE"}},
	{"Rar!\x1a\x07", KindError{"a RAR archive", "unpack it first"}},
	{"PAR1\x15", KindError{"a Parquet file", "write it as CSV or NDJSON first"}},
	{"\xff\xfe\x00\x00", KindError{"in UTF-32", "convert it: iconv -f UTF-32 -t UTF-8 FILE > NEW"}},
	{"\x00\x00\xfe\xff", KindError{"in UTF-32", "convert it: iconv -f UTF-32 -t UTF-8 FILE > NEW"}},
}

// headSize is how many bytes of a file are examined. They include the name of
// the first member of a ZIP file.
const headSize = 512

// tarMark is the offset of the word "ustar" in a tar archive.
const tarMark = 257

// kindOf returns a KindError if head begins a known format that is not text.
func kindOf(head []byte) error {
	for _, k := range kinds {
		if bytes.HasPrefix(head, []byte(k.head)) {
			return &k.KindError
		}
	}
	if bytes.HasPrefix(head, []byte("PK\x03\x04")) {
		return zipKind(head)
	}
	if len(head) > tarMark && bytes.HasPrefix(head[tarMark:], []byte("ustar")) {
		return &KindError{"a tar archive", "unpack it first: tar -xf FILE"}
	}
	start := strings.ToLower(string(bytes.TrimLeft(bytes.TrimPrefix(head, []byte("\xef\xbb\xbf")), " \t\r\n")))
	for _, tag := range []string{"<!doctype html", "<html"} {
		if strings.HasPrefix(start, tag) {
			return &KindError{"a web page", "the download returned a web page (often a login page) instead of the file: download the file itself"}
		}
	}
	return nil
}

func zipKind(head []byte) error {
	for _, k := range []struct{ member, is, remedy string }{
		{"opendocument.spreadsheet", "an OpenDocument spreadsheet", asCSV},
		{"opendocument.text", "an OpenDocument text", "open it and save it as plain text"},
		{"word/", "a Word document", "open it and save it as plain text"},
		{"[Content_Types].xml", "an Excel workbook or another Office file", asCSV + " or as plain text"},
		{"xl/", "an Excel workbook", asCSV},
		{"Index/", "a Numbers spreadsheet", "open it and export it as CSV"},
	} {
		if bytes.Contains(head, []byte(k.member)) {
			return &KindError{k.is, k.remedy}
		}
	}
	return &KindError{"a ZIP archive", "unpack it first: unzip FILE"}
}
