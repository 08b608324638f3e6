package compose

import (
	"archive/tar"
	"bytes"
	"context"
	"io"
)

// file is a file of a container.
type file struct {
	Path     string
	Mode     int64
	UID, GID int
	Data     []byte
}

// readFile also works for a container that does not run.
func (p *Project) readFile(ctx context.Context, container, path string) (file, error) {
	out, err := p.read(ctx, "cp", container+":"+path, "-")
	if err != nil {
		return file{}, err
	}
	archive := tar.NewReader(bytes.NewReader(out))
	h, err := archive.Next()
	if err != nil {
		return file{}, err
	}
	data, err := io.ReadAll(archive)
	return file{Path: path, Mode: h.Mode, UID: h.Uid, GID: h.Gid, Data: data}, err
}

// archiveOf writes into memory, so only an invalid header could fail. Docker then refuses the archive.
func archiveOf(files ...file) []byte {
	var out bytes.Buffer
	archive := tar.NewWriter(&out)
	for _, f := range files {
		_ = archive.WriteHeader(&tar.Header{Name: f.Path, Mode: f.Mode, Uid: f.UID, Gid: f.GID, Size: int64(len(f.Data))})
		_, _ = archive.Write(f.Data)
	}
	_ = archive.Close()
	return out.Bytes()
}
