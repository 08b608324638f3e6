//go:build integration

package kubetest

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
)

// Pause is an image of every full cluster. It has BusyBox, and sleeps.
const Pause = "localhost/pause:1"

// Image describes a container image. Every image also has BusyBox in /bin.
type Image struct {
	Name       string            // with a registry, and a tag other than latest, which kubelet would pull
	Programs   []string          // names or paths on this machine; they go to /usr/bin, with their libraries
	Files      map[string]string // from a path in the image to one on this machine
	User       int               // also the group
	Dirs       []string          // belong to User
	Entrypoint []string
}

// Firebreak describes an image like that of deploy/package/Containerfile, whose base needs a registry.
func Firebreak(name, program string) Image {
	files := map[string]string{}
	examples, _ := filepath.Glob(filepath.Join(tools(), "../../router/edge/proxyconfig/files/*")) // the pattern is valid
	for _, path := range examples {
		files["/usr/share/firebreak/"+filepath.Base(path)] = path
	}
	return Image{
		Name: name, Programs: []string{program, "curl"}, Files: files, User: 990,
		Dirs: []string{"/var/lib/firebreak", "/run/firebreak"}, Entrypoint: []string{"/usr/bin/firebreak"},
	}
}

// Import builds an image, and gives it to the node.
func (c *Cluster) Import(ctx context.Context, image Image) error {
	layer, err := image.layer()
	if err != nil {
		return fmt.Errorf("build the image %s: %w", image.Name, err)
	}
	type object = map[string]any
	a := newArchive()
	a.addFile("layer.tar", layer)
	a.addJSON("manifest.json", []object{{"Config": "config.json", "RepoTags": []string{image.Name}, "Layers": []string{"layer.tar"}}})
	a.addJSON("config.json", object{
		"architecture": runtime.GOARCH, "os": "linux",
		"config": object{"Env": []string{"PATH=/usr/bin:/bin"}, "Entrypoint": image.Entrypoint, "User": fmt.Sprint(image.User, ":", image.User)},
		"rootfs": object{"type": "layers", "diff_ids": []string{fmt.Sprintf("sha256:%x", sha256.Sum256(layer))}},
	})
	data, err := a.finish()
	if err != nil {
		return err
	}
	if err := c.Load(ctx, bytes.NewReader(data)); err != nil {
		return fmt.Errorf("import the image %s: %w", image.Name, err)
	}
	return nil
}

// Load gives the node the images in an archive, such as podman save writes.
func (c *Cluster) Load(ctx context.Context, archive io.Reader) error {
	cmd := c.command(ctx, "ctr", "--namespace", "k8s.io", "images", "import", "-")
	cmd.Stdin = archive
	_, err := output(cmd)
	return err
}

var libraryPath = regexp.MustCompile(`(/\S+) \(0x`)

func (i Image) layer() ([]byte, error) {
	files := map[string]string{}
	maps.Copy(files, i.Files)
	for _, name := range append([]string{"busybox"}, i.Programs...) {
		program, err := exec.LookPath(name)
		if err != nil {
			return nil, err
		}
		files["/usr/bin/"+filepath.Base(program)] = program
		libraries, _ := output(exec.Command("ldd", program)) // fails for a static program
		for _, match := range libraryPath.FindAllStringSubmatch(libraries, -1) {
			files[match[1]] = match[1]
		}
	}
	applets, err := output(exec.Command("busybox", "--list"))
	if err != nil {
		return nil, err
	}
	a := newArchive()
	a.add(tar.Header{Typeflag: tar.TypeDir, Name: "tmp", Mode: 0o1777}, nil)
	for applet := range strings.FieldsSeq(applets) {
		a.add(tar.Header{Typeflag: tar.TypeSymlink, Name: "bin/" + applet, Linkname: "/usr/bin/busybox"}, nil)
	}
	for _, dir := range i.Dirs {
		a.add(tar.Header{Typeflag: tar.TypeDir, Name: dir, Mode: 0o750, Uid: i.User, Gid: i.User}, nil)
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		data, err := os.ReadFile(files[name])
		if err != nil {
			return nil, err
		}
		a.addFile(name, data)
	}
	return a.finish()
}

// archive is a tar file in memory. Its method finish reports all errors.
type archive struct {
	data   bytes.Buffer
	writer *tar.Writer
	err    error
}

func newArchive() *archive {
	a := &archive{}
	a.writer = tar.NewWriter(&a.data)
	return a
}

func (a *archive) add(header tar.Header, data []byte) {
	header.Name = strings.TrimPrefix(header.Name, "/")
	header.Size = int64(len(data))
	headerErr := a.writer.WriteHeader(&header)
	_, err := a.writer.Write(data)
	a.err = errors.Join(a.err, headerErr, err)
}

func (a *archive) addFile(name string, data []byte) { a.add(tar.Header{Name: name, Mode: 0o755}, data) }

func (a *archive) addJSON(name string, value any) {
	data, err := json.Marshal(value)
	a.err = errors.Join(a.err, err)
	a.addFile(name, data)
}

func (a *archive) finish() ([]byte, error) {
	err := errors.Join(a.err, a.writer.Close())
	return a.data.Bytes(), err
}
