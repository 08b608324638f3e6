package docker

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// alive reports whether a container in this state has a process. Only Podman has "stopping". A
// container that is "restarting" waits for its next start, and has no ports.
func alive(state string) bool { return state == "running" || state == "paused" || state == "stopping" }

// summary is a container in the engine's list.
type summary struct {
	ID      string
	Names   []string
	Labels  map[string]string
	Created int64 // in Unix seconds
	State   string
	Status  string // for people: "Up 5 minutes (healthy)"
	Ports   []struct {
		IP         string
		PublicPort int
		Type       string // "tcp" or "udp"
	}
	NetworkSettings struct{ Networks map[string]network }
}

// name leaves out the names that links give a container, such as "/web/db".
func (s *summary) name() string {
	for _, name := range s.Names {
		if name = strings.TrimPrefix(name, "/"); !strings.Contains(name, "/") {
			return name
		}
	}
	return ""
}

// String returns text that changes when the container does, but not with its age.
func (s *summary) String() string {
	ports := make([]string, len(s.Ports)) // Docker lists them in any order
	for i, p := range s.Ports {
		ports[i] = fmt.Sprint(p)
	}
	slices.Sort(ports)
	_, health, _ := strings.Cut(s.Status, "(")
	return fmt.Sprintln(s.name(), s.State, health, ports, s.NetworkSettings.Networks)
}

// container is the engine's answer to an inspection.
type container struct {
	asked       time.Time         // just before the request
	bridges     bridges           // set only if mayBindBridge
	part        part              // of the engine's start
	podman      bool              // Podman runs it
	ipv6        bool              // describe it for a host whose address is IPv6
	imageLabels map[string]string // nil until they are read

	ID      string
	Name    string
	Image   string // its id; empty if Podman runs it from a directory
	Created time.Time
	State   struct {
		Status    string
		StartedAt time.Time
		Health    struct {
			Status string // empty without a HEALTHCHECK
			Log    []struct{ Output string }
		}
	}
	Config struct {
		Image        string
		Labels       map[string]string
		ExposedPorts map[string]struct{} // by "8080/tcp"
		StopSignal   string              // a name or a number; empty means SIGTERM
		StopTimeout  int64               // seconds; -1 means no limit
	}
	HostConfig struct {
		NetworkMode  string
		PortBindings map[string][]struct{ HostPort string } // as the user has asked, by "8080/tcp"
	}
	NetworkSettings struct {
		Ports    map[string][]struct{ HostIP, HostPort string } // by "8080/tcp"
		Networks map[string]network
	}
}

// network has the addresses of a container on one network.
type network struct{ IPAddress, GlobalIPv6Address string }

// event is one line of the engine's stream of events.
type event struct {
	Type     string
	Action   string
	TimeNano int64
	Actor    struct {
		ID         string
		Attributes map[string]string // with the labels of the container, in most of its events
	}
}

// container returns the id of the container that the event is about.
func (e *event) container() string {
	if e.Type == "network" { // the actor is the network in Docker, and the container in Podman
		return cmp.Or(e.Actor.Attributes["container"], e.Actor.ID)
	}
	return e.Actor.ID
}

// signals returns the signal that the event reports, if any.
func (e *event) signals() signals {
	number, err := strconv.ParseUint(e.Actor.Attributes["signal"], 10, 7)
	if e.Action != "kill" || err != nil {
		return nil
	}
	return signals{int(number): time.Unix(0, e.TimeNano)}
}
