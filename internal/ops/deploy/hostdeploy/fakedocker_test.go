package hostdeploy

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/ops/deploy/compose"
)

type object = map[string]any

const composeLabel = "com.docker.compose."

// box is a container. Its image's id is the release's name, which also says how it behaves: see host.start.
type box struct {
	id, name, image, tag string
	labels               map[string]string
	env                  any
	hasPort              bool
	mounts               []object
	status, health       string
	exit, restarts       int
	files                map[string]string

	drained bool
	share   float64 // zero means no limit
}

func (b *box) MarshalJSON() ([]byte, error) {
	ports := object{}
	if b.hasPort {
		ports["8080/tcp"] = []object{{"HostIp": ""}}
	}
	return json.Marshal(object{
		"Id": b.id, "Name": "/" + b.name, "Image": b.image, "RestartCount": b.restarts, "Mounts": b.mounts,
		"State":      object{"Status": b.status, "Running": b.status == "running", "Pid": 7 + b.restarts, "ExitCode": b.exit, "Health": object{"Status": b.health}},
		"Config":     object{"Image": b.tag, "Labels": b.labels, "Env": b.env, "Hostname": b.id},
		"HostConfig": object{"PortBindings": ports},
	})
}

func (h *host) find(ref string) *box {
	if i := slices.IndexFunc(h.boxes, func(b *box) bool { return b.id == ref || b.name == ref }); i >= 0 {
		return h.boxes[i]
	}
	return nil
}

func (h *host) of(service string) []*box {
	return slices.DeleteFunc(slices.Clone(h.boxes), func(b *box) bool { return b.labels[composeLabel+"service"] != service })
}

func (h *host) add(b *box) *box {
	h.made++
	b.id = fmt.Sprint("id", h.made)
	b.image = h.images[b.tag]
	b.status = "created"
	b.files = map[string]string{}
	h.boxes = append(h.boxes, b)
	return b
}

func hashOf(v any) string {
	data, _ := json.Marshal(v)
	return fmt.Sprintf("%x", sha256.Sum256(data))
}

// values returns the values of a flag that is given as two arguments.
func values(args []string, flag string) (found []string) {
	for i, arg := range args {
		if arg == flag {
			found = append(found, args[i+1])
		}
	}
	return found
}

func labelsIn(args []string) map[string]string {
	labels := map[string]string{}
	for _, label := range values(args, "--label") {
		key, value, _ := strings.Cut(label, "=")
		labels[key] = value
	}
	return labels
}

func matches(labels map[string]string, args []string) bool {
	return !slices.ContainsFunc(values(args, "--filter"), func(filter string) bool {
		key, value, _ := strings.Cut(strings.TrimPrefix(filter, "label="), "=")
		return labels[key] != value
	})
}

var errMissing = errors.New("no such object")

func (p *process) Run(ctx context.Context, c compose.Command) (out []byte, err error) {
	line := strings.Join(c.Args, " ")
	if p.slow != nil {
		p.slow(ctx, c.Args)
	}
	err = p.call(ctx, line, func() (err error) {
		out, err = p.docker(c, line)
		return err
	})
	return out, err
}

func (h *host) docker(c compose.Command, line string) ([]byte, error) {
	args := c.Args
	last := args[len(args)-1]
	is := func(prefix string) bool { return strings.HasPrefix(line, prefix) }
	switch {
	case is("compose"):
		return h.compose(args)
	case is("volume"):
		return resources(h.volumes, args)
	case is("network"):
		return resources(h.networks, args)
	case is("container ls"):
		var ids string
		for _, b := range h.boxes {
			if matches(b.labels, args) {
				ids += b.id + "\n"
			}
		}
		return []byte(ids), nil
	case is("container inspect --format"):
		return json.Marshal(h.find(last))
	case is("container inspect") && h.find(last) != nil:
		return json.Marshal(slices.DeleteFunc(slices.Clone(h.boxes), func(b *box) bool { return !slices.Contains(args, b.id) }))
	case is("image inspect") && h.images[last] != "":
		return []byte(h.images[last]), nil
	case is("image rm"):
		delete(h.images, last)
	case is("tag"):
		h.images[last] = args[1]
	case is("create"):
		h.add(&box{name: values(args, "--name")[0], tag: last, labels: labelsIn(args)})
	case is("cp -"):
		name, _, _ := strings.Cut(last, ":")
		h.inVolumes[name] = c.Input
	case is("cp firebreak-kept"):
		name, _, _ := strings.Cut(args[1], ":")
		if h.find(name) == nil {
			return nil, errMissing
		}
		return h.inVolumes[name], nil
	case is("cp"):
		id, path, _ := strings.Cut(args[1], ":")
		var out bytes.Buffer
		w := tar.NewWriter(&out)
		text := h.find(id).files[path]
		_ = w.WriteHeader(&tar.Header{Name: "file", Size: int64(len(text))})
		_, _ = w.Write([]byte(text))
		err := w.Close()
		return out.Bytes(), err
	case is("start"):
		h.start(h.find(last))
	case is("stop"), is("kill"):
		h.stop(h.find(last), args[0])
	case is("rm"):
		h.boxes = slices.DeleteFunc(h.boxes, func(b *box) bool { return slices.Contains(args, b.id) || b.name == last })
	case is("logs"):
		fmt.Fprintln(c.Show, "log of", h.find(last).image)
	case is("exec"):
		h.event("exec %s with %s", last, strings.TrimSpace(string(c.Input)))
	case is("run"):
		h.event("connections %s", last)
	default:
		return nil, errMissing
	}
	return nil, nil
}

func resources(all map[string]map[string]string, args []string) ([]byte, error) {
	var names []string
	var found []object
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if args[1] == "ls" && matches(all[name], args) || slices.Contains(args, name) {
			names = append(names, name)
			found = append(found, object{"Name": name, "Labels": all[name]})
		}
	}
	switch args[1] {
	case "create":
		all[args[len(args)-1]] = labelsIn(args)
	case "rm":
		maps.DeleteFunc(all, func(name string, _ map[string]string) bool { return slices.Contains(names, name) })
	case "inspect":
		if len(found) == 0 {
			return nil, errMissing
		}
		return json.Marshal(found)
	}
	return []byte(strings.Join(names, "\n")), nil
}

func (h *host) compose(args []string) ([]byte, error) {
	service := args[len(args)-1]
	switch {
	case slices.Contains(args, "--hash"):
		return []byte(service + " " + hashOf(h.services[service])), nil
	case args[1] == "config" && h.lacksVariable && !slices.Contains(args, "--no-interpolate"):
		return nil, errors.New("required variable TAG is missing a value")
	case args[1] == "config":
		project := object{"name": "shop", "services": h.services}
		maps.Copy(project, h.top)
		return json.MarshalIndent(project, "", "  ")
	case args[1] == "pull" && h.registry["shop-"+service] == "":
		return nil, errors.New("pull access denied")
	case args[1] == "pull":
		h.event("pull %s", service)
		h.images["shop-"+service] = h.registry["shop-"+service]
	case args[1] == "build":
		h.event("build %s", service)
		h.images["shop-"+service] = "built"
	default:
		h.up(service, args...)
	}
	return nil, nil
}

func (h *host) up(service string, args ...string) {
	s := h.services[service]
	total := max(1, len(h.of(service)))
	for _, arg := range args {
		if scale, ok := strings.CutPrefix(arg, "--scale="+service+"="); ok {
			total, _ = strconv.Atoi(scale)
		}
	}
	if !slices.Contains(args, "--no-recreate") {
		h.boxes = slices.DeleteFunc(h.boxes, func(b *box) bool { return b.labels[composeLabel+"service"] == service })
	}
	number := 0
	for _, b := range h.of(service) {
		n, _ := strconv.Atoi(b.labels[composeLabel+"container-number"])
		number = max(number, n)
	}
	for len(h.of(service)) < total {
		number++
		b := h.add(&box{name: fmt.Sprint("shop-", service, "-", number), tag: "shop-" + service, env: s["environment"], hasPort: s["ports"] != nil})
		b.labels = map[string]string{
			composeLabel + "project": "shop", composeLabel + "service": service, composeLabel + "oneoff": "False",
			composeLabel + "container-number": fmt.Sprint(number), composeLabel + "config-hash": hashOf(s),
		}
		b.files["/run/secrets/key"] = "key of " + b.image
		if s["volumes"] != nil {
			b.mounts = []object{{"Type": "volume", "Destination": "/data", "RW": true}}
		}
	}
	for _, b := range h.of(service) {
		if b.status != "running" && !slices.Contains(args, "--no-start") {
			h.start(b)
		}
	}
}

func (h *host) start(b *box) {
	h.event("start %s", b.name)
	b.status = "running"
	switch b.image {
	case "exits":
		b.status, b.exit = "exited", 1
	case "completes":
		b.status = "exited"
	case "restarts":
		b.restarts = 1
	case "healthy", "unhealthy", "starting":
		b.health = b.image
	}
}

func (h *host) stop(b *box, how string) {
	if b.status != "running" {
		return
	}
	h.event("%s %s", how, b.name)
	if h.isServed(b) && b.image != "late-500" { // a bad release must go even if its drain fails
		h.t.Errorf("%s is stopped while it has traffic", b.name)
	}
	b.status = "exited"
	if b.image == "deaf" || how == "kill" {
		b.exit = killedCode
	}
}

func (p *process) Send(ctx context.Context, _, path string, body []byte) error {
	return p.call(ctx, path, func() error {
		if name, ok := strings.CutPrefix(path, "/containers/create?name="); ok {
			var config struct {
				Image, Hostname string
				Labels          map[string]string
				Env             any
				HostConfig      struct{ PortBindings object }
			}
			if err := json.Unmarshal(body, &config); err != nil || p.find(name) != nil || config.Hostname != "" {
				return fmt.Errorf("cannot create %s from %s: %v", name, body, err)
			}
			p.add(&box{name: name, tag: config.Image, labels: config.Labels, env: config.Env, hasPort: len(config.HostConfig.PortBindings) > 0})
			return nil
		}
		archive := tar.NewReader(bytes.NewReader(body))
		header, err := archive.Next()
		if err != nil {
			return err
		}
		var text bytes.Buffer
		_, err = text.ReadFrom(archive)
		p.find(strings.Split(path, "/")[2]).files[header.Name] = text.String()
		return err
	})
}
