package config

import (
	"fmt"
	"regexp"
)

// Kubernetes configures the source of pods.
type Kubernetes struct {
	Namespaces []string `toml:"namespaces,omitempty" doc:"namespaces whose labelled Services are published; empty disables this source"`
	Server     string   `toml:"server,omitempty" aka:"address,host" doc:"the API server, as https://HOST:PORT; defaults to the pod's"`
	TokenFile  string   `toml:"token_file,omitempty" doc:"bearer token file; defaults to the pod's"`
	CA         string   `toml:"ca,omitempty" aka:"ca_file" doc:"PEM file of the cluster's CA; defaults to the pod's"`
}

var namespaceName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)

func (k Kubernetes) check(f *findings) {
	for _, name := range k.Namespaces {
		if !namespaceName.MatchString(name) {
			f.add("kubernetes.namespaces", fmt.Errorf(`%.80q is not the name of a namespace: list each one, as in ["shop", "blog"]`, name))
		}
	}
}
