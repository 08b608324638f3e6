package compose

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// original is the output of inspect, with all settings that the API needs to create the container again.
type original struct {
	ID, Name, Image string
	Config          map[string]any
	HostConfig      map[string]any
	NetworkSettings struct{ Networks map[string]endpoint }
}

// endpoint has the settings of a container in a network, without what Docker has assigned.
type endpoint struct {
	Aliases, Links []string
	DriverOpts     map[string]string
	GwPriority     int
}

// Recreate creates the containers of a kept release beside the existing ones, as Compose once did, and does not start them.
func (p *Project) Recreate(ctx context.Context, k Kept, r Release, existing Containers) error {
	var o original
	decoder := json.NewDecoder(bytes.NewReader(r.Container))
	decoder.UseNumber() // a limit may not fit a float
	err := decoder.Decode(&o)
	labels, ok := o.Config["Labels"].(map[string]any)
	if err != nil || !ok {
		return fmt.Errorf("the kept release of %s is damaged: deploy it by its tag", k.Service)
	}
	if p.imageID(ctx, fmt.Sprint(o.Config["Image"])) != o.Image { // its tag has moved
		o.Config["Image"] = k.tag()
	}
	if strings.HasPrefix(o.ID, fmt.Sprint(o.Config["Hostname"])) { // Docker has chosen it
		delete(o.Config, "Hostname")
	}
	o.Config["HostConfig"] = o.HostConfig
	number := 0
	for _, c := range existing {
		n, _ := strconv.Atoi(c.Config.Labels[numberLabel]) // Compose sets a number
		number = max(number, n)
	}
	for range r.Copies {
		number++
		labels[numberLabel] = strconv.Itoa(number)
		name := fmt.Sprintf("%s-%s-%d", p.Name, k.Service, number)
		if err := p.create(context.WithoutCancel(ctx), name, o, r.Files); err != nil {
			return fmt.Errorf("create %s: %w", name, err)
		}
	}
	return nil
}

// create connects the further networks one by one, because Docker before release 25 accepts only one at first.
func (p *Project) create(ctx context.Context, name string, o original, files []file) error {
	networks := map[string]endpoint{}
	for network, e := range o.NetworkSettings.Networks {
		e.Aliases = slices.DeleteFunc(slices.Clone(e.Aliases), func(alias string) bool { return alias == o.ID[:min(12, len(o.ID))] || "/"+alias == o.Name })
		networks[network] = e
	}
	first := fmt.Sprint(o.HostConfig["NetworkMode"])
	if e, ok := networks[first]; ok {
		o.Config["NetworkingConfig"] = map[string]any{"EndpointsConfig": map[string]endpoint{first: e}}
		delete(networks, first)
	}
	if err := p.post(ctx, "/containers/create?name="+url.QueryEscape(name), o.Config); err != nil {
		return err
	}
	for _, network := range slices.Sorted(maps.Keys(networks)) {
		body := map[string]any{"Container": name, "EndpointConfig": networks[network]}
		if err := p.post(ctx, "/networks/"+url.PathEscape(network)+"/connect", body); err != nil {
			return err
		}
	}
	if len(files) == 0 {
		return nil
	}
	return p.docker.Send(ctx, http.MethodPut, "/containers/"+name+"/archive?path=/", archiveOf(files...))
}

func (p *Project) post(ctx context.Context, path string, body any) error {
	data, err := json.Marshal(body)
	if err != nil {
		return err
	}
	return p.docker.Send(ctx, http.MethodPost, path, data)
}
