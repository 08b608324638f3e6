package podmantest

import (
	"archive/tar"
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
)

// Image is BusyBox with a web server on port 8080. It answers /healthz while the file /www/healthz
// exists, and / with its host name. After SIGTERM it serves until the file /hold does not exist,
// which it looks for ten times a second.
const Image = "localhost/web"

const serve = `#!/bin/sh
trap 'while [ -e /hold ]; do sleep 0.1; done; exit' TERM
hostname > /www/index.html
httpd -f -p 8080 -h /www &
wait
`

func (p *Podman) importImage() {
	p.t.Helper()
	path, err := exec.LookPath("busybox")
	p.must(err)
	busybox, err := os.ReadFile(path)
	p.must(err)

	var image bytes.Buffer
	w := tar.NewWriter(&image)
	for name, content := range map[string][]byte{"bin/busybox": busybox, "bin/serve": []byte(serve), "www/healthz": []byte("ok\n")} {
		p.must(w.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: int64(len(content))}))
		_, err := w.Write(content)
		p.must(err)
	}
	for _, name := range []string{"sh", "httpd", "hostname", "sleep", "cat", "rm", "touch", "wget"} {
		p.must(w.WriteHeader(&tar.Header{Name: "bin/" + name, Typeflag: tar.TypeSymlink, Linkname: "busybox"}))
	}
	p.must(w.Close())
	file := filepath.Join(p.dir, "image.tar")
	p.must(os.WriteFile(file, image.Bytes(), 0o600))
	p.Docker("import", "--change", `CMD ["serve"]`, file, Image)
}
