package alarm

// The kinds whose first row is in this file.
const (
	Source   Kind = "source-fails"      // a worker's daemon cannot ask one of its sources
	LeftOut  Kind = "machine-left-out"  // a source lists a machine that cannot be published
	Ignored  Kind = "setting-ignored"   // a machine is published without one of its labels or keys
	Missing  Kind = "machines-missing"  // a source came back without its machines
	Unsteady Kind = "machines-unsteady" // machines keep changing
	Reused   Kind = "ports-reused"      // Docker hands out ports that it has used before
	Exposed  Kind = "ports-open"        // a worker cannot close the ports of its containers to strangers
	NoDaemon Kind = "daemon-gone"       // the daemon that published a worker's machines does not run
)

// The causes in the daemon of a worker, and in its sources.
const (
	SourceUnasked    Cause = "source-fails"
	ReplicasDiffer   Cause = "replicas-differ"
	MachineLeftOut   Cause = "machine-left-out"
	MoreLeftOut      Cause = "more-left-out"
	SettingIgnored   Cause = "setting-ignored"
	RouteUnusable    Cause = "route-unusable"
	MachinesMissing  Cause = "machines-missing"
	MachinesUnsteady Cause = "machines-unsteady"
	PortsReused      Cause = "ports-reused"
	PortsOpen        Cause = "ports-open"
	DaemonGone       Cause = "daemon-gone"
)

var sourceRows = []Row{
	{
		Cause: SourceUnasked, Kind: Source, Severity: Warning, Title: "Source failing",
		Text: []string{
			"Worker {worker} cannot read machines from its source {source}: {detail}.",
			"Machines already read from the source keep their traffic while their ports are open, but new ones get none.",
		},
		Steps:   []Step{{Text: "Fix the source. The worker daemon retries automatically."}},
		Subject: []string{"source"},
	},
	{
		Cause: ReplicasDiffer, Kind: Source, Severity: Warning, Title: "Replicas list different pods",
		Text: []string{"The replicas {worker} and {shown} disagree about {machines}. Proxies get only the list of {shown}."},
		Steps: []Step{
			{Text: "If they run in different clusters, give each cluster its own region."},
			{Text: "Otherwise, give both the same namespaces and release, and restart them one at a time."},
		},
	},
	{
		Cause: MachineLeftOut, Kind: LeftOut, Severity: Warning, Title: "Machine not published",
		Text:    []string{"Worker {worker} cannot publish {machines} as listed by its source {source}: {detail}."},
		Steps:   []Step{{Text: "Correct the entry in the source. The other machines are not affected."}},
		Subject: []string{"source", "machines"},
	},
	{
		Cause: MoreLeftOut, Kind: LeftOut, Severity: Warning, Title: "More machines not published",
		Text:  []string{"Worker {worker} has more machines that it cannot publish ({count} more). They are not listed here."},
		Steps: []Step{{Text: "See the worker daemon's log, which names each machine."}},
	},
	{
		Cause: SettingIgnored, Kind: Ignored, Severity: Warning, Title: "Setting ignored",
		Text:    []string{"Worker {worker} publishes {machines} without a setting from its source {source}: {detail}."},
		Steps:   []Step{{Text: "Correct or remove the setting. If its key is unknown here and comes from a later release, upgrade this host."}},
		Subject: []string{"source", "machines"},
	},
	{
		Cause: RouteUnusable, Kind: Ignored, Severity: Warning, Title: "Route not usable",
		Text: []string{
			"Worker {worker} publishes {machines} without a route from its source {source}: {detail}.",
			"The machine gets no public request for that route. If it has no other route, it serves no public host.",
		},
		Steps:   []Step{{Text: "Correct the route. A container takes a new label only when you create it again."}},
		Subject: []string{"source", "machines"},
	},
	{
		Cause: PortsOpen, Kind: Exposed, Severity: Warning, Title: "Containers' ports not closed",
		Text: []string{
			"Worker {worker} cannot close the random ports of its containers to strangers: {detail}.",
			"Whoever reaches those ports bypasses the proxy and its logins.",
		},
		Steps: []Step{
			{Text: "Fix the cause. The worker daemon retries automatically."},
			{Text: `If another firewall closes those ports, set private_networks = ["0.0.0.0/0", "::/0"] in worker.toml, and restart the worker daemon.`},
		},
	},
	{
		Cause: MachinesMissing, Kind: Missing, Severity: Warning, Title: "Source lost its machines",
		Text: []string{
			"After a restart or a replacement of the host, the source {source} of worker {worker} no longer lists {machines}.",
			"The machines stay published in case they are still running. Each is withdrawn once its port has closed.",
		},
		Steps: []Step{
			{Text: "If the machines should be running, start or register them again."},
			{
				Text: "If the machines were removed on purpose", Command: firebreak("machine", "withdraw", "--missing"),
				Host: "{region}/{worker}", Destroys: true,
			},
		},
		Subject: []string{"source"},
	},
	{
		Cause: MachinesUnsteady, Kind: Unsteady, Severity: Notice, Title: "Machines keep changing",
		Text: []string{
			"Worker {worker} delays changes to {machines}, because its source {source} reports changes too often.",
			"When such a machine fails, it loses traffic immediately. When it recovers, traffic returns up to 30 seconds late.",
		},
		Steps:   []Step{{Text: "Look for a crash loop, or for a health check that alternates between passing and failing."}},
		Subject: []string{"source"},
	},
	{
		Cause: PortsReused, Kind: Reused, Severity: Warning, Title: "Docker reuses ports",
		Text: []string{
			"Docker on worker {worker} did not get fresh ports at its start, so {machines} may have the ports that other apps had.",
			"A proxy with old addresses can then send requests to the wrong app.",
		},
		Steps: []Step{
			{Text: "On that host, fix what 'journalctl -b -u docker -g fresh-ports' reports. Then run 'systemctl restart docker', which restarts the containers."},
			{Text: "If Docker does not run as docker.service, give each container a fixed port, as in -p 8081:8080."},
		},
		Subject: []string{"source"},
	},
	{
		Cause: DaemonGone, Kind: NoDaemon, Severity: Warning, Title: "Worker daemon not running",
		Text: []string{
			"The daemon of worker {worker} is not running or hangs, so the machines that it published ({count}) are not updated, and new ones get no traffic.",
		},
		Steps: []Step{
			{Text: "Start the worker daemon on that host (systemctl start firebreak-worker). In Kubernetes, see the log of the pod's container worker."},
			{
				Text:    "If the worker no longer needs a daemon, withdraw the machines that the daemon published. To see them",
				Command: firebreak("machine", "list"), Host: "{region}/{worker}",
			},
		},
	},
}
