package compose

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
)

// Service has the keys of a service that matter to a deploy.
type Service struct {
	Name       string `json:"-"`
	Image      string
	Build      any
	Provider   any
	PullPolicy string                `json:"pull_policy"`
	DependsOn  map[string]Dependency `json:"depends_on"`
	Scale      *int
	Deploy     struct{ Replicas *int }

	ContainerName string `json:"container_name"`
	NetworkMode   string `json:"network_mode"`
	Pid, Ipc      string
	Ports         []struct{ Published string }
	Networks      map[string]struct {
		IPv4 string `json:"ipv4_address"`
		IPv6 string `json:"ipv6_address"`
	}

	Volumes          []struct{ Type, Source string }
	Secrets, Configs []struct{ Source, Target string }

	PreStart  []Hook `json:"pre_start"`
	PostStart []Hook `json:"post_start"`
	PreStop   []Hook `json:"pre_stop"`
}

// Dependency is an entry of depends_on.
type Dependency struct {
	Condition string
	Required  bool
}

// source is where a secret or a config comes from.
type source struct{ File string }

// Hook is a command that runs in a container.
type Hook struct {
	Command     []string
	User        string
	Privileged  bool
	WorkingDir  string `json:"working_dir"`
	Environment map[string]string
}

// Copies returns how many containers the service should have. Without a key for that, it keeps the running ones' number.
func (s Service) Copies(running int) int {
	return *cmp.Or(s.Deploy.Replicas, s.Scale, new(max(running, 1)))
}

// Obstacle returns an error if new containers of a service cannot run beside old ones.
func (p *Project) Obstacle(s Service) error {
	refuse := func(cause, remedy string) error {
		return fmt.Errorf("%s %s, so old and new containers cannot run side by side: %s", s.Name, cause, remedy)
	}
	for _, port := range s.Ports {
		if number, _ := strconv.Atoi(port.Published); number > 0 { // a range is no number
			return refuse("has a fixed host port", `name only the container's port, as in ports: ["8080"]`)
		}
	}
	for _, n := range s.Networks {
		if n.IPv4+n.IPv6 != "" {
			return refuse("has a fixed address", "remove ipv4_address and ipv6_address")
		}
	}
	livesInside := func(other Service) bool {
		return slices.Contains([]string{other.NetworkMode, other.Pid, other.Ipc}, "service:"+s.Name)
	}
	switch {
	case s.ContainerName != "":
		return refuse("has a container_name", "remove that key")
	case s.NetworkMode == "host":
		return refuse("uses the host's network", "publish a port instead")
	case strings.Contains(s.NetworkMode, ":") || p.any(livesInside):
		return refuse("shares a namespace with another container", "replace both with 'docker compose up -d', which interrupts them")
	}
	return nil
}

// copiedFiles returns the paths of the secrets and configs that Compose copies into a container, and does not mount.
func (p *Project) copiedFiles(s Service) (paths []string) {
	add := func(dir, target string, from source) {
		if !path.IsAbs(target) {
			target = path.Join(dir, target)
		}
		if from.File == "" {
			paths = append(paths, target)
		}
	}
	for _, use := range s.Secrets {
		add("/run/secrets", cmp.Or(use.Target, use.Source), p.Secrets[use.Source])
	}
	for _, use := range s.Configs {
		add("/", cmp.Or(use.Target, use.Source), p.Configs[use.Source])
	}
	return paths
}

// RunHooks runs hooks in a container, up to the first that fails.
func (p *Project) RunHooks(ctx context.Context, c Container, hooks []Hook) error {
	for _, h := range hooks {
		args := []string{"exec", "--user=" + h.User, "--workdir=" + h.WorkingDir, fmt.Sprint("--privileged=", h.Privileged), "--env-file=/dev/stdin"}
		var env []byte // every user can read a process's arguments
		for key, value := range h.Environment {
			if strings.Contains(value, "\n") { // the file cannot hold that
				args = append(args, "--env="+key+"="+value)
			} else {
				env = fmt.Appendf(env, "%s=%s\n", key, value)
			}
		}
		run := Command{Args: slices.Concat(args, []string{c.ID}, h.Command), Input: env, Show: p.progress}
		if _, err := p.docker.Run(ctx, run); err != nil {
			return err
		}
	}
	return nil
}
