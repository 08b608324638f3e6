// Package storage stores the checkpoints of databases in a directory or in a bucket
// of S3-compatible object storage. Both contain the same files under the same
// names, so any tool can move checkpoints between them.
package storage

import (
	"context"
	"io"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/address"
)

// Storage stores files. Their names have folders separated by slashes. Safe for
// concurrent use.
type Storage interface {
	// List returns the files in a folder and its subfolders, sorted by name. A
	// folder that does not exist is empty.
	List(ctx context.Context, folder string) ([]File, error)
	// Folders returns the names of the direct subfolders.
	Folders(ctx context.Context, folder string) ([]string, error)
	// Read reads a file from an offset. If the file does not exist, the error is
	// fs.ErrNotExist. Other errors of the reader come from the storage, not from
	// the file's contents.
	Read(ctx context.Context, name string, offset int64) (io.ReadCloser, error)
	// Write creates or replaces a file atomically.
	Write(ctx context.Context, name string, from io.ReaderAt, size int64) error
	// Remove removes files. Missing files are no error.
	Remove(ctx context.Context, names ...string) error
	// RemoveAll removes a folder and its contents.
	RemoveAll(ctx context.Context, folder string) error
	// Path returns the full path of a file or folder for messages.
	Path(name string) string
}

// File is an entry of List.
type File struct {
	Name string
	Size int64
}

// Open returns the storage at an address. It does not connect yet.
func Open(at address.Address) Storage {
	if at.Remote() {
		return &bucket{at: at}
	}
	return directory(at.Dir)
}

// OpenText parses an address and opens it.
func OpenText(text string) (Storage, error) {
	at, err := address.Parse(text)
	if err != nil {
		return nil, err
	}
	return Open(at), nil
}
