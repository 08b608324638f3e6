package compose

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"time"
)

const (
	keptLabel   = "firebreak-deploy.kept"
	keptDir     = "/.firebreak-kept"
	releaseFile = "release.json"
)

// Kept is the release of a service that ran when its last deploy began, even if that deploy went back. So a
// rollback never undoes two deploys. It is three things in Docker:
//
//   - A volume with one file of mode 0600. Labels are no place for secrets, because monitoring exports them.
//   - A tag, which holds the image against 'docker image prune', and when its own tag moves.
//   - A container that never runs. It holds the image against 'docker image prune --all', and gives access to the volume.
type Kept struct {
	Name    string // of the volume and the container
	Service string
	Run     time.Time // the start of the deploy that has replaced it
}

// NewKept names the release of a service that a run replaces.
func (p *Project) NewKept(service string, run time.Time) Kept {
	return Kept{Name: fmt.Sprintf("firebreak-kept.%s.%d.%s", p.Name, time.Now().UnixNano(), service), Service: service, Run: run}
}

func (k Kept) tag() string {
	return fmt.Sprintf("firebreak-kept:%.40s-%.6x", k.Service, sha256.Sum256([]byte(k.Name)))
}

// Release is all that is needed to create a service's containers again. It comes from a container, because nobody
// has the Compose file from which that was created.
type Release struct {
	Container json.RawMessage // the output of inspect
	Copies    int
	Files     []file // the secrets and configs that Compose has copied into it

	PostStart, PreStop []Hook
}

// Keep stores the release of a container. The hooks and the paths of files are those that the service has now.
func (p *Project) Keep(ctx context.Context, k Kept, old Container, copies int) error {
	s := p.Services[k.Service]
	r := Release{Copies: copies, PostStart: s.PostStart, PreStop: s.PreStop}
	var err error
	if r.Container, err = p.read(ctx, "container", "inspect", "--format", "{{json .}}", old.ID); err != nil {
		return err
	}
	for _, path := range p.copiedFiles(s) {
		isMounted := slices.ContainsFunc(old.Mounts, func(m mount) bool { return m.Destination == path })
		if f, err := p.readFile(ctx, old.ID, path); err == nil && !isMounted { // the old release may lack it
			r.Files = append(r.Files, f)
		}
	}
	data, err := json.Marshal(r)
	if err != nil {
		return err
	}
	// The volume comes first, so that Discard finds whatever a killed run has left.
	err = p.do(ctx, "volume", "create", "--label", keptLabel+"="+p.Name, "--label", keptLabel+".service="+k.Service,
		"--label", fmt.Sprint(keptLabel, ".run=", k.Run.UnixNano()), k.Name)
	if err != nil {
		return err
	}
	if err := p.do(ctx, "tag", old.Image, k.tag()); err != nil {
		return err
	}
	if err := p.createKeeper(ctx, k); err != nil {
		return err
	}
	return p.change(ctx, Command{Args: []string{"cp", "-", k.Name + ":" + keptDir}, Input: archiveOf(file{Path: releaseFile, Mode: 0o600, Data: data})})
}

// createKeeper clears the labels by which Compose and the worker would take the container for one of the service.
func (p *Project) createKeeper(ctx context.Context, k Kept) error {
	return p.do(ctx, "create", "--pull", "never", "--name", k.Name, "--network", "none", "--label", projectLabel+"=", "--label", "firebreak.enable=false",
		"--volume", k.Name+":"+keptDir, "--entrypoint", "/never-runs", k.tag())
}

// KeptReleases returns the project's kept releases, the oldest first.
func (p *Project) KeptReleases(ctx context.Context) (kept []Kept, err error) {
	volumes, err := inspect[resource](ctx, p, "volume", "--filter", "label="+keptLabel+"="+p.Name)
	for _, v := range volumes {
		run, _ := strconv.ParseInt(v.Labels[keptLabel+".run"], 10, 64) // it only orders them
		kept = append(kept, Kept{Name: v.Name, Service: v.Labels[keptLabel+".service"], Run: time.Unix(0, run)})
	}
	slices.SortFunc(kept, func(a, b Kept) int { return cmp.Or(a.Run.Compare(b.Run), cmp.Compare(a.Name, b.Name)) })
	return kept, err
}

// IsOf reports whether a container is of this release.
func (r Release) IsOf(c Container) bool {
	var kept Container
	return json.Unmarshal(r.Container, &kept) == nil && kept.SameRelease(c)
}

// Image returns the name that the release's image had.
func (r Release) Image() string {
	var kept Container
	_ = json.Unmarshal(r.Container, &kept) // Recreate reports a damaged one
	return kept.Config.Image
}

// CheckKept returns an error if a kept release has lost its image.
func (p *Project) CheckKept(ctx context.Context, k Kept) error {
	if p.imageID(ctx, k.tag()) == "" {
		return fmt.Errorf("the image of the kept release of %s has been removed: pull it, and deploy it by its tag", k.Service)
	}
	return nil
}

// ReadKept returns a kept release.
func (p *Project) ReadKept(ctx context.Context, k Kept) (r Release, err error) {
	if _, err := p.read(ctx, "container", "inspect", k.Name); err != nil { // it was pruned
		if err := p.createKeeper(ctx, k); err != nil {
			return r, err
		}
	}
	f, err := p.readFile(ctx, k.Name, keptDir+"/"+releaseFile)
	if err := cmp.Or(err, json.Unmarshal(f.Data, &r)); err != nil {
		return r, fmt.Errorf("read the kept release of %s: %w: deploy it by its tag", k.Service, err)
	}
	return r, nil
}

// Discard removes a service's kept releases, except the one with a name.
func (p *Project) Discard(ctx context.Context, service, except string) error {
	kept, err := p.KeptReleases(ctx)
	for _, k := range kept {
		if k.Service == service && k.Name != except {
			_ = p.do(ctx, "rm", "--force", "--volumes", k.Name) // if it stays, the volume cannot be removed
			_ = p.do(ctx, "image", "rm", k.tag())               // it may be missing, or the only name of an image in use
			err = cmp.Or(err, p.do(ctx, "volume", "rm", k.Name))
		}
	}
	return err
}
