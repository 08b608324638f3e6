package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/address"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/storage"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

// Create copies a database to a new file or object, and returns the size in bytes. Its node may be
// running.
func Create(ctx context.Context, database, to string) (size int64, err error) {
	at, err := address.Parse(to)
	if err != nil {
		return 0, exit.Usagef("--to: %w", err)
	}
	file := to
	if at.Remote() {
		if at.Prefix == "" {
			return 0, exit.Usagef("--to %s: add an object name after the bucket", to)
		}
		tmp, err := os.MkdirTemp(filepath.Dir(database), ".copy-") // this file system has room for a copy
		if err != nil {
			return 0, err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(tmp)) }()
		file = filepath.Join(tmp, "copy.db")
	}
	if err := sqlite.Copy(ctx, database, file); err != nil {
		return 0, err
	}
	fi, err := os.Stat(file)
	if err != nil {
		return 0, err
	}
	if !at.Remote() {
		return fi.Size(), nil
	}
	return fi.Size(), withExitCode(send(ctx, storage.Open(at), file, fi.Size()))
}

// send uploads a file to the object that the storage's address names. It does
// not overwrite an object.
func send(ctx context.Context, to storage.Storage, file string, size int64) error {
	if there, err := to.Read(ctx, "", 0); err == nil {
		return errors.Join(fmt.Errorf("%s already exists: choose another object name", to.Path("")), there.Close())
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	r, err := os.Open(file)
	if err != nil {
		return err
	}
	return errors.Join(to.Write(ctx, "", r, size), r.Close())
}
