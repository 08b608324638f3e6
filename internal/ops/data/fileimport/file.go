package fileimport

import (
	"context"
	"io"
	"os"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/file/textfile"
)

// File is a text file with rows for one table.
type File struct {
	Path  string // "-" means Stdin
	Stdin io.Reader
	Table string
}

// CSV imports a file of comma-separated values.
func (im *Importer) CSV(ctx context.Context, f File, format Format) error {
	return im.file(ctx, f, func(text *io.SectionReader, t Table) (Source, error) {
		src, err := NewCSV(text, t, format)
		if err != nil {
			return nil, err
		}
		for _, note := range src.Notes {
			im.Note("%s: %s", f.Path, note)
		}
		return src, nil
	})
}

// NDJSON imports a file with one JSON object a line.
func (im *Importer) NDJSON(ctx context.Context, f File) error {
	return im.file(ctx, f, func(text *io.SectionReader, t Table) (Source, error) { return NewNDJSON(text, t), nil })
}

// file imports a text file into one table.
func (im *Importer) file(ctx context.Context, f File, open func(*io.SectionReader, Table) (Source, error)) error {
	if f.Table == "" {
		return exit.Usagef("no table given: use --table")
	}
	in := f.Stdin
	if f.Path != "-" {
		file, err := os.Open(f.Path)
		if err != nil {
			return exit.With(exit.Usage, err)
		}
		defer file.Close()
		in = file
	}
	text, done, err := textfile.Seekable(in)
	if err != nil {
		return exit.Usagef("%s: %w", f.Path, err)
	}
	defer func() { _ = done() }()
	return im.connect(ctx, func(ctx context.Context) error {
		t, err := im.target(ctx, f.Table)
		if err != nil {
			return err
		}
		src, err := open(text, t)
		if err != nil {
			return exit.Usagef("nothing was written: %s: %w", f.Path, err)
		}
		return im.load(ctx, t, datedSource{src, t, im.Dates})
	})
}

// fileText is the text of a source.
type fileText struct{ text *io.SectionReader }

// Part implements [Source].
func (f fileText) Part() float64 {
	if f.text.Size() == 0 {
		return 1
	}
	read, _ := f.text.Seek(0, io.SeekCurrent) // only a move can fail
	return float64(read) / float64(f.text.Size())
}
