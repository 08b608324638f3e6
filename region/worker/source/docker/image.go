package docker

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"strings"

	"github.com/firebreak-dev/firebreak/region/worker/source/internal/agent"
)

// release returns the image as the user has named it, and the start of its id, because a tag can move. It
// leaves out a digest, and a name that is only the id.
func (c *container) release() string {
	id := strings.TrimPrefix(c.Image, "sha256:")
	name, _, _ := strings.Cut(c.Config.Image, "@")
	short := id[:min(len(id), shortID)]
	if id == "" || strings.HasPrefix(id, strings.TrimPrefix(name, "sha256:")) {
		return short
	}
	return name + "@" + short
}

// imageLabels returns the labels of a container's image, and never nil without an error.
func (e engine) imageLabels(ctx context.Context, c *container) (map[string]string, error) {
	if c.Image == "" {
		return map[string]string{}, nil
	}
	var image struct {
		Config struct{ Labels map[string]string }
	}
	err := e.decode(ctx, "/images/"+c.Image+"/json", nil, &image)
	if agent.Status(err) == http.StatusNotFound { // containerd's store forgets an image whose tag has moved
		err = e.decode(ctx, "/images/"+c.Config.Image+"/json", nil, &image)
	}
	if err != nil {
		// Not wrapped, because a 404 must not count as the end of the container.
		return nil, fmt.Errorf("read the labels of its image, which must exist, and which a socket proxy must allow: %v", err)
	}
	labels := map[string]string{}
	maps.Copy(labels, image.Config.Labels)
	return labels, nil
}

// dropInheritedLabels removes the labels of Firebreak, and those of Compose, if all of them come from
// the image. An image alone must not set an app or a route. It returns a warning if it has
// removed Firebreak's.
func (c *container) dropInheritedLabels() (warning string) {
	c.dropIfInherited(func(key string) bool { return strings.HasPrefix(key, "com.docker.compose.") })
	if !c.dropIfInherited(parser.Owns) {
		return ""
	}
	yes := "true"
	if c.imageLabels[prefix+"enable"] == yes { // the same value would not be the container's own
		yes = "1"
	}
	return fmt.Sprintf("its Firebreak labels are all its image's, so they do not count: "+
		"to use them, run it with the label firebreak.enable=%s; to skip it, with firebreak.enable=false", yes)
}

// dropIfInherited removes the labels of a group unless one of them is the container's own. It reports
// whether it has removed any. The engine merges the labels, so an own one is one that differs from the image's.
func (c *container) dropIfInherited(inGroup func(key string) bool) bool {
	for key, value := range c.Config.Labels {
		inherited, ok := c.imageLabels[key]
		if inGroup(key) && (!ok || inherited != value) {
			return false
		}
	}
	before := len(c.Config.Labels)
	maps.DeleteFunc(c.Config.Labels, func(key, _ string) bool { return inGroup(key) })
	return len(c.Config.Labels) < before
}
