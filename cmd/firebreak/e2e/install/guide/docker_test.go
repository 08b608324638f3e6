//go:build integration

package guide

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/external/podmantest"
)

// Podman stands in for Docker, on a socket with Docker's path, group and mode.
const asDocker = `groupadd --force docker
chgrp docker /srv/docker.sock
chmod 660 /srv/docker.sock
ln -s /srv/docker.sock /var/run/docker.sock
PATH=$PATH:/run/guide/tools`

// The labels are those that Compose sets.
const asCompose = `docker run -d --name c -p 8080 -l com.docker.compose.project=shop \
	-l com.docker.compose.service=front -l com.docker.compose.container-number=1 ` + podmantest.Image + `
until firebreak machine list | grep shop-front | grep started; do sleep 1; done`

func TestDockerGuideWorksAsPasted(t *testing.T) {
	onWorker(t, page{
		name:   "docker.md",
		before: podmantest.Script(t, "/srv/docker.sock") + asDocker,
		after:  asCompose,
		means: []string{
			"IMAGE", podmantest.Image,
			"docker rm -f web-2", "until firebreak machine list | grep 'web-2.*started'; do sleep 1; done; docker rm -f web-2",
			"docker stop", "docker stop --timeout 1", // the image ignores SIGTERM
			"(firebreak status", "($GUIDE_PROGRAM status", // without waiting for the alarm to end
		},
	}, "\n  source docker answers\n", "change it to firebreak.weight")
}
