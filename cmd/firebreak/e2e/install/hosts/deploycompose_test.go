//go:build idle

package hosts

import (
	"fmt"
	"slices"
	"strings"
)

// composeScenarios are those that depend on Compose's release.
func (d *deployer) composeScenarios(with string) {
	d.scenario("a rollback "+with, d.rollback)
	d.scenario("a whole project "+with, d.wholeProject)
	d.scenario("refusals "+with, func() {
		d.project("    container_name: web\n")
		d.fails(works, "has a container_name")
		d.write("compose.yaml", "name: shop\nservices: {web: {image: shop-web, ports: ['81:8080']}}")
		d.fails(works, "has a fixed host port", "--check")
		d.project(withCheck + renamedNetwork)
		d.fails(works, "the network default has changed")
		d.inProject("docker compose down; docker compose up -d")
		d.succeeds(works, 1, quickly)
		d.command("firebreak deploy nosuch", 1, "nosuch")
	})
}

const (
	quickly        = "--no-trial --pause 2"
	renamedNetwork = "networks: {default: {name: other}}\n"
)

// The first release comes from 'docker compose up', and its file, variables and tag are gone at the rollback.
func (d *deployer) rollback() {
	const project = withCheck + `    environment: {PASSWORD: "${SECRET:?}", PRICE: $$5}
    secrets: [key]
    networks: {default: {}, back: {aliases: [store]}}
    mem_limit: %dm
networks: {back: {}}
secrets: {key: {environment: SECRET}}
`
	const describe = `id=$(docker ps -q -f name=shop-web); docker exec $id sh -c 'cat /run/secrets/key; echo " $PASSWORD $PRICE"; wget -qO- store:8080/healthz'
		docker inspect -f '{{.Image}} {{.HostConfig.Memory}} {{len .NetworkSettings.Networks}}' $id`
	d.project(fmt.Sprintf(project, 200))
	d.inProject("SECRET=first docker compose up -d; firebreak wait --served --timeout 1m shop-web-1")
	first := d.inProject(describe)
	find(d.t, first, `^(first first \$5)`)
	d.underTraffic(func() {
		d.project(fmt.Sprintf(project, 300))
		d.build(works)
		d.command("SECRET=second "+d.guide.deploy+" --json "+quickly, 0, `"region":"iad","worker":"iad-1","changed":["web"]`)
		find(d.t, d.inProject(describe), `^(second second \$5)`)
		if modes := d.inProject("stat -c '%a %U' /var/lib/docker/volumes/firebreak-kept*/_data/*"); modes != "600 root" {
			d.t.Errorf("the kept release has the modes %s", modes)
		}
		d.inProject("docker image prune --all --force; docker system prune --force")
		d.command("firebreak deploy --rollback --pause 2", 0, "undoes no migration")
		d.changesNothing(func() { d.command("firebreak deploy --rollback web", 0, "already runs the kept release") })
	})
	if got := d.inProject(describe); got != first {
		d.t.Errorf("after the rollback:\n%s\nat first:\n%s", got, first)
	}
	d.t.Log("Compose takes the container for its own")
	d.inProject("export SECRET=third; docker compose up -d; docker compose down")
	if left := d.containers(); len(left) > 0 {
		d.t.Errorf("%v is left", left)
	}
}

// wholeProject has a database, a migration and a queue worker.
func (d *deployer) wholeProject() {
	const project = withCheck + `    depends_on: {migrate: {condition: service_completed_successfully}}
  migrate:
    image: shop-db
    entrypoint: [/bin/sh, -c, '%s']
    volumes: [data:/data]
    depends_on: {db: {condition: service_healthy}}
  db:
    image: shop-db
    env_file: db.env
    volumes: [data:/data]
    healthcheck: {test: [CMD, /machine, -probe, "http://localhost:8080/healthz"], interval: 1s}
  jobs:
    image: shop-web
volumes: {data: {}}
`
	migrations := func() string { return d.inProject("docker compose exec -T db cat /data/log") }
	d.write("db.env", "PASSWORD=secret\n")
	d.inProject("docker tag shop-web shop-db")
	d.project(fmt.Sprintf(project, "echo -n 1 >>/data/log"))
	d.underTraffic(func() {
		d.succeeds(works, 1, quickly)
		db := d.containersOf("db")

		d.project(fmt.Sprintf(project, "echo no such column; exit 3"))
		d.fails(works, "no such column")
		d.project(fmt.Sprintf(project, "echo -n 2 >>/data/log"))
		d.fails(exitsAtOnce, "going back undoes no migration")

		d.build(works)
		d.command("firebreak deploy --no-migrate "+quickly, 0, "db: has not changed", "jobs: deployed", "web: deployed")
		d.command("firebreak deploy --no-migrate", 0, "jobs: has not changed", "web: has not changed")
		d.command("firebreak deploy db", 1, "--share-volumes")
		jobs := d.containersOf("jobs")
		d.build(exitsAtOnce)
		d.command("firebreak deploy jobs", 1, "has exited")
		d.build(works)
		d.command("firebreak deploy jobs", 0, "publishes no port")
		if now := d.containersOf("jobs"); len(now) != 1 || slices.Equal(now, jobs) {
			d.t.Errorf("the queue worker was %v, and is %v", jobs, now)
		}
		if got := migrations(); got != "12" || !slices.Equal(db, d.containersOf("db")) {
			d.t.Errorf("the migrations are %q, and the database was %v, and is %v", got, db, d.containersOf("db"))
		}
	})
	d.t.Log("Compose has nothing left to do for the deployed service")
	jobs := d.containersOf("jobs")
	if d.inProject("docker compose up -d jobs"); !slices.Equal(jobs, d.containersOf("jobs")) {
		d.t.Error("it has replaced the container")
	}
}

// Unlike Debian's, a current Compose stops all containers of a network in order to change it. It also has hooks.
func (d *deployer) changedResources() {
	d.underTraffic(func() {
		d.project(withCheck + "networks: {default: {labels: {changed: 'yes'}}}\n")
		d.changesNothing(func() { d.command("COMPOSE_PROGRESS=quiet "+d.guide.deploy, 1, "the network default has changed") })
		d.project(withCheck + "    pre_start: [{command: [migrate]}]\n")
		d.fails(works, "has pre_start hooks")
	})
	const project = withCheck + `    volumes: [data:/data]
    post_start: [{command: [sh, -c, 'echo -n "start " >>/data/log']}]
    pre_stop: [{command: [sh, -c, 'echo -n "$$WORD " >>/data/log'], environment: {WORD: stop}}]
volumes: {data: {labels: {version: '%d <&> $$'}}}
networks: {default: {labels: {note: '<&> $$'}, ipam: {config: [{subnet: 172.30.0.0/24}]}}}
`
	d.project(fmt.Sprintf(project, 1))
	d.inProject("docker compose up -d")
	d.fails(works, "--share-volumes")
	d.succeeds(works, 1, "--share-volumes web", quickly)
	if got := d.inProject("docker compose exec -T web cat /data/log"); !strings.HasSuffix(got, "start start stop") {
		d.t.Errorf("the hooks have written %q", got)
	}
	d.project(fmt.Sprintf(project, 2))
	d.fails(works, "the volume data has changed", "--share-volumes web")
}
