package compose

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

// Project is a resolved Compose project.
type Project struct {
	Name     string
	Services map[string]Service
	Networks map[string]json.RawMessage // as Compose hashes them
	Volumes  map[string]json.RawMessage
	Secrets  map[string]source
	Configs  map[string]source

	docker   Docker
	progress io.Writer
	resolved []byte // the output of 'config'
}

// Load reads the project of the current directory and the COMPOSE_ variables. It also reads the named services
// if their profiles are off. Compose's own messages go to progress.
func Load(ctx context.Context, docker Docker, progress io.Writer, named []string) (*Project, error) {
	p := &Project{docker: docker, progress: progress}
	if err := p.load(ctx); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(named, func(name string) bool { return p.Services[name].Name == "" }) {
		return p, p.load(ctx, append([]string{"--"}, named...)...)
	}
	return p, nil
}

// LoadName is Load, but settles for the project's name if the file lacks a variable.
func LoadName(ctx context.Context, docker Docker, progress io.Writer) (*Project, error) {
	p := &Project{docker: docker, progress: progress}
	if p.load(ctx) == nil {
		return p, nil
	}
	out, err := p.read(ctx, "compose", "config", "--format", "json", "--no-interpolate")
	if err != nil {
		return nil, err
	}
	return p, p.decode(out, &struct{ Name *string }{&p.Name})
}

func (p *Project) load(ctx context.Context, args ...string) (err error) {
	if p.resolved, err = p.read(ctx, append([]string{"compose", "config", "--format", "json"}, args...)...); err != nil {
		return err
	}
	if err := p.decode(p.resolved, p); err != nil {
		return err
	}
	for name, s := range p.Services {
		s.Name = name
		s.Image = cmp.Or(s.Image, p.Name+"-"+name)
		p.Services[name] = s
	}
	return nil
}

// decode reads the output of 'config', in which each dollar sign is doubled.
func (p *Project) decode(out []byte, into any) error {
	err := json.Unmarshal(bytes.ReplaceAll(out, []byte("$$"), []byte("$")), into)
	if err != nil || p.Name == "" {
		return fmt.Errorf("read the output of 'docker compose config': %w", cmp.Or(err, io.ErrUnexpectedEOF))
	}
	return nil
}

// InOrder returns the named services and all that they depend on, each after its dependencies.
func (p *Project) InOrder(names []string) (order []Service) {
	seen := map[string]bool{}
	var visit func(name string)
	visit = func(name string) {
		s, enabled := p.Services[name]
		if !enabled || seen[name] {
			return
		}
		seen[name] = true
		for _, dependency := range slices.Sorted(maps.Keys(s.DependsOn)) {
			visit(dependency)
		}
		order = append(order, s)
	}
	for _, name := range names {
		visit(name)
	}
	return order
}

// The conditions of depends_on.
const (
	Healthy   = "service_healthy"
	Completed = "service_completed_successfully"
)

// IsDependency reports whether another service depends on this one.
func (p *Project) IsDependency(name string) bool {
	return p.any(func(s Service) bool { return s.DependsOn[name] != Dependency{} })
}

// IsRequired reports whether another service cannot start without this one.
func (p *Project) IsRequired(name string) bool {
	return p.any(func(s Service) bool { return s.DependsOn[name].Required })
}

// IsOneShot reports whether another service waits for this one to complete.
func (p *Project) IsOneShot(name string) bool {
	return p.any(func(s Service) bool { return s.DependsOn[name].Condition == Completed })
}

func (p *Project) any(has func(Service) bool) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(p.Services)), has)
}

// HasChanged reports whether 'docker compose up' would replace or scale the running containers of a service.
func (p *Project) HasChanged(ctx context.Context, s Service, running Containers) (bool, error) {
	hashes, err := p.read(ctx, "compose", "config", "--hash", s.Name)
	if err != nil {
		return false, err
	}
	// Compose 2.26 leaves env_file out of that hash, but not out of the hash of the resolved project.
	// It also hashes depends_on, unless a container is created with --no-deps, as ours are.
	current := strings.Fields(string(hashes))
	for _, project := range [][]byte{p.resolved, withoutDependencies(p.resolved, s.Name)} {
		more, _ := p.docker.Run(ctx, Command{Args: []string{"compose", "--file", "-", "config", "--hash", s.Name}, Input: project})
		current = append(current, strings.Fields(string(more))...)
	}
	image := p.imageID(ctx, s.Image)
	differs := func(c Container) bool {
		return c.Image != image || !slices.Contains(current, c.Config.Labels[hashLabel])
	}
	return slices.ContainsFunc(running, differs) || s.Copies(len(running)) != len(running), nil
}

// withoutDependencies returns a resolved project in which a service lacks its depends_on.
func withoutDependencies(resolved []byte, service string) []byte {
	var project map[string]json.RawMessage
	var services map[string]map[string]json.RawMessage
	if json.Unmarshal(resolved, &project) != nil || json.Unmarshal(project["services"], &services) != nil {
		return resolved
	}
	delete(services[service], "depends_on")
	project["services"], _ = json.Marshal(services) // both were JSON a moment ago
	out, _ := json.Marshal(project)
	return out
}

// imageID returns "" if the host lacks the image.
func (p *Project) imageID(ctx context.Context, image string) string {
	out, _ := p.read(ctx, "image", "inspect", "--format", "{{.Id}}", image)
	return strings.TrimSpace(string(out))
}

// FetchImage pulls or builds a service's image if its pull_policy says so. A dry run only checks that it could try.
func (p *Project) FetchImage(ctx context.Context, s Service, dryRun bool) error {
	onlyIfMissing := slices.Contains([]string{"", "missing", "if_not_present", "never"}, s.PullPolicy)
	if onlyIfMissing && p.imageID(ctx, s.Image) != "" {
		return nil
	}
	var ways []string
	if s.PullPolicy != "never" && s.PullPolicy != "build" {
		ways = append(ways, "pull")
	}
	if s.Build != nil {
		ways = append(ways, "build")
	}
	cause := "its pull_policy is " + s.PullPolicy
	for _, way := range ways {
		if dryRun {
			return nil
		}
		_, err := p.docker.Run(ctx, Command{Args: []string{"compose", way, s.Name}, Show: p.progress})
		if err == nil && p.imageID(ctx, s.Image) != "" {
			return nil
		}
		cause = "the " + way + " has failed"
	}
	return fmt.Errorf("%s cannot get the image %s, because %s: check its name, or pull or build it yourself", s.Name, s.Image, cause)
}

// up returns the command 'docker compose up' for one service alone, whose image must be present.
func up(service string, flags ...string) Command {
	return Command{Changes: true, Args: slices.Concat([]string{"compose", "up", "--no-deps", "--no-build", "--pull=never"}, flags, []string{service})}
}

// Up starts a service that does not run. Compose replaces its stopped containers if they are out of date.
func (p *Project) Up(ctx context.Context, service string) error {
	return p.change(ctx, up(service, "--detach"))
}

// Create adds containers to a service until it has a total, and does not start them.
func (p *Project) Create(ctx context.Context, service string, total int) error {
	return p.change(ctx, up(service, "--no-start", "--no-recreate", fmt.Sprintf("--scale=%s=%d", service, total)))
}

// StartCreated starts the containers of Create, with their secrets and post_start hooks. It ends with ctx.
func (p *Project) StartCreated(ctx context.Context, service string, total int) error {
	_, err := p.docker.Run(ctx, up(service, "--detach", "--no-recreate", fmt.Sprintf("--scale=%s=%d", service, total)))
	return err
}
