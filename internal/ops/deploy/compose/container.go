package compose

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The labels that Compose sets.
const (
	projectLabel = "com.docker.compose.project"
	serviceLabel = "com.docker.compose.service"
	numberLabel  = "com.docker.compose.container-number"
	hashLabel    = "com.docker.compose.config-hash"
)

// Container is a part of the output of inspect.
type Container struct {
	ID           string
	Name         string
	Image        string // its id
	RestartCount int
	State        struct {
		Status   string
		Running  bool // also while it is paused, or waits for a restart
		Pid      int
		ExitCode int
		Health   struct{ Status string } // empty without a HEALTHCHECK
	}
	Config struct {
		Image        string
		Labels       map[string]string
		ExposedPorts map[string]struct{}
		StopTimeout  *int
	}
	HostConfig struct {
		PortBindings map[string][]struct{ HostIP string }
	}
	Mounts []mount
}

type mount struct {
	Type, Source, Destination string
	RW                        bool
}

// Containers is a list of containers of one service.
type Containers []Container

// Containers returns all containers of a service by name, without those of 'compose run'.
func (p *Project) Containers(ctx context.Context, service string) (Containers, error) {
	found, err := inspect[Container](ctx, p, "container", "--all", "--filter", "label="+projectLabel+"="+p.Name,
		"--filter", "label="+serviceLabel+"="+service, "--filter", "label=com.docker.compose.oneoff=False")
	for i := range found {
		found[i].Name = strings.TrimPrefix(found[i].Name, "/")
	}
	slices.SortFunc(found, func(a, b Container) int { return strings.Compare(a.Name, b.Name) })
	return found, err
}

// Split returns the containers that match, and the others.
func (cs Containers) Split(match func(Container) bool) (yes, no Containers) {
	for _, c := range cs {
		if match(c) {
			yes = append(yes, c)
		} else {
			no = append(no, c)
		}
	}
	return yes, no
}

// Running returns the containers that run, and the others.
func (cs Containers) Running() (running, stopped Containers) {
	return cs.Split(func(c Container) bool { return c.State.Running })
}

// Among returns the containers that have one of the ids, and the others.
func (cs Containers) Among(ids []string) (these, others Containers) {
	return cs.Split(func(c Container) bool { return slices.Contains(ids, c.ID) })
}

// IDs returns the containers' ids.
func (cs Containers) IDs() (ids []string) {
	for _, c := range cs {
		ids = append(ids, c.ID)
	}
	return ids
}

// Names returns the containers' names, which are also those of their machines.
func (cs Containers) Names() (names []string) {
	for _, c := range cs {
		names = append(names, c.Name)
	}
	return names
}

func (cs Containers) String() string { return strings.Join(cs.Names(), ", ") }

// SameRelease reports whether two containers have the same image and configuration.
func (c Container) SameRelease(other Container) bool {
	return c.Image == other.Image && c.Config.Labels[hashLabel] == other.Config.Labels[hashLabel]
}

// HasPort reports whether the container offers a port to Firebreak, so that it should become a machine.
func (c Container) HasPort() bool {
	labels := c.Config.Labels
	if on, err := strconv.ParseBool(strings.TrimSpace(labels["firebreak.enable"])); err == nil && !on {
		return false
	}
	for _, bindings := range c.HostConfig.PortBindings {
		for _, b := range bindings {
			if ip, _ := netip.ParseAddr(b.HostIP); !ip.IsLoopback() { // none means all addresses
				return true
			}
		}
	}
	// The worker may publish the containers' own addresses.
	return labels["firebreak.port"] != "" || labels["firebreak.app"] != "" && len(c.Config.ExposedPorts) > 0
}

// DataDir returns a directory of the container that may hold a database, or "".
func (c Container) DataDir() string {
	for _, m := range c.Mounts {
		info, err := os.Stat(m.Source)
		isDir := m.Type == "volume" || m.Type == "bind" && (err != nil || info.IsDir())
		if m.RW && isDir {
			return m.Destination
		}
	}
	return ""
}

// Grace returns the container's stop_grace_period.
func (c Container) Grace() time.Duration {
	if c.Config.StopTimeout == nil {
		return 10 * time.Second
	}
	return time.Duration(*c.Config.StopTimeout) * time.Second
}

// Start starts a container.
func (p *Project) Start(ctx context.Context, c Container) error { return p.do(ctx, "start", c.ID) }

// Stop sends a container its stop signal, and waits until it has exited. Docker kills it after the limit.
func (p *Project) Stop(ctx context.Context, c Container, limit time.Duration) error {
	return p.do(ctx, "stop", "-t", fmt.Sprint(int(limit.Seconds())), c.ID)
}

// Kill ends a container at once.
func (p *Project) Kill(ctx context.Context, c Container) error { return p.do(ctx, "kill", c.ID) }

// Remove removes containers, and leaves their volumes.
func (p *Project) Remove(ctx context.Context, cs Containers) error {
	if len(cs) == 0 {
		return nil
	}
	return p.do(ctx, append([]string{"rm", "--force"}, cs.IDs()...)...)
}

// ShowLog writes the last lines of a container's log, or why it cannot.
func (p *Project) ShowLog(ctx context.Context, c Container, to io.Writer) {
	_, _ = p.docker.Run(ctx, Command{Args: []string{"logs", "--tail", "10", c.ID}, Show: to})
}

// RunBeside runs a static program of this host in a container's network, without any privilege.
func (p *Project) RunBeside(ctx context.Context, c Container, program string, args ...string) error {
	_, err := p.docker.Run(ctx, Command{Show: p.progress, Args: append([]string{
		"run", "--rm", "--pull", "never", "--network", "container:" + c.ID, "--no-healthcheck", "--log-driver", "none",
		"--user", "65534", "--cap-drop", "ALL", "--read-only", "--security-opt", "label=disable", "--label", "firebreak.enable=false",
		"--mount", "type=bind,readonly,target=/.firebreak,source=" + program, "--entrypoint", "/.firebreak", c.Image,
	}, args...)})
	return err
}
