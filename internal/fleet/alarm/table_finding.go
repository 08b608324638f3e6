package alarm

import "slices"

// findingRows are the causes that a process finds in its own work.
//
// Processes that raise a finding about the same thing give it the same arguments, so that the
// fleet shows it once. No command has a flag that skips a guard: the guard's error names it.
var findingRows = slices.Concat(nodeRows, lossRows, reseedRows, machineRows, sourceRows, reportRows, rebuildRows, proxyRows, routeRows, appRows, revokedRows)

// FindingRows returns the rows of the causes that a process finds in its own work.
func FindingRows() []Row { return slices.Clone(findingRows) }

// The kinds whose first row is in this file.
const (
	NodeMissed Kind = "node-missed" // a node may lack rows of a node that is silent
	Copies     Kind = "copies"      // checkpoints fail, or are not stored off the host
	Schema     Kind = "schema"      // schema files are not applied
	Withheld   Kind = "withheld"    // records are received but not shown
	Switches   Kind = "switches"    // a switch of the control file is on, or the file is invalid
	Reseed     Kind = "reseed"      // a region was restored from another database
	WriteStorm Kind = "write-storm" // a client keeps writing faster than its node allows
)

// The causes in a node's database, mesh, clock and files.
const (
	LogPinned         Cause = "log-pinned"
	LogOutpaced       Cause = "log-outpaced"
	LogTooLong        Cause = "log-too-long"
	ClockWrong        Cause = "clock-wrong"
	ClocksDiffer      Cause = "clocks-differ"
	VersionsApart     Cause = "versions-apart"
	BufferSmall       Cause = "buffer-small"
	CheckpointsFail   Cause = "checkpoints-fail"
	CheckpointsPaused Cause = "checkpoints-paused"
	CheckpointsLost   Cause = "checkpoints-lost"
	CheckpointUnread  Cause = "checkpoint-unread"
	CheckpointUnsound Cause = "checkpoint-unsound"
	SchemaNotLoaded   Cause = "schema-not-loaded"
	SchemaConflict    Cause = "schema-conflict"
	RowsMissed        Cause = "rows-missed"
	RecordsWithheld   Cause = "records-withheld"
	WithheldFull      Cause = "withheld-full"
	SwitchesOn        Cause = "switches-on"
	ControlInvalid    Cause = "control-invalid"
	EmptyDiskAlone    Cause = "empty-disk-alone"
	GlobalMetNoPeer   Cause = "global-met-no-peer"
	WritesDelayed     Cause = "writes-delayed"
)

var nodeRows = []Row{
	{
		Cause: LogPinned, Kind: Disk, Severity: Warning, Title: "Write-ahead log keeps growing",
		Text:  []string{"The database's write-ahead log has grown to {size}.", "It cannot be truncated while these readers are open: {readers}."},
		Steps: []Step{{Text: "Stop these programs, or make their read transactions shorter."}},
	},
	{
		Cause: LogOutpaced, Kind: Disk, Severity: Warning, Title: "Writes outpace the node",
		Text: []string{
			"Most writes go to the table {table}, and come from {node}.",
			"They add {rate} to the database's write-ahead log, which has grown to {size}, because replication or checkpoints cannot keep up.",
		},
		Steps:       []Step{{Text: "Make the client that writes to {table} write less, or give the region's nodes more CPU. A large import needs no action: the log shrinks afterwards."}},
		FollowsHere: []Kind{WriteStorm},
	},
	{
		Cause: LogTooLong, Kind: Disk, Severity: Critical, Title: "Replication paused",
		Text:        []string{"The database's write-ahead log is too large, so the node has stopped applying changes from its peers."},
		Steps:       []Step{{Text: "Free space on the node's disk. If programs other than Firebreak read the database file, stop them. Otherwise slow down the clients that write."}},
		FollowsHere: []Kind{Disk, SlowDisk},
	},
	{
		Cause: WritesDelayed, Kind: WriteStorm, Severity: Warning, Title: "A client writes too fast",
		Text: []string{
			"The node keeps delaying writes to the table {table}, such as the row {key}.",
			"They come from {client}.",
			"The node allows {mbit} Mbit/s of repeated changes to the same rows, and {rows} rows a second in all.",
		},
		Steps: []Step{
			{Text: "If the client is in a retry loop, stop it or make it back off. A large import needs no action."},
			{Text: "If the repeated changes are intended, raise the key 'rewrite_mbit' in the node's configuration file, and restart the node."},
		},
	},
	{
		Cause: ClockWrong, Kind: Clock, Severity: Warning, Title: "Wrong clock",
		Text:  []string{"The host's clock is {offset} the median of {peers} peers.", "If two nodes write one shared row at about the same time, the earlier write may win."},
		Steps: []Step{{Text: "Correct the host's clock."}},
	},
	{
		Cause: ClocksDiffer, Kind: Clock, Severity: Warning, Title: "Clocks differ",
		Text:  []string{"The host's clock is {offset} the clocks of its peers.", "Too few peers answer ({peers}) to tell which clock is wrong."},
		Steps: []Step{{Text: "Compare the output of 'date' on the hosts, and correct the clock that is wrong."}},
	},
	{
		Cause: VersionsApart, Kind: Other, Severity: Critical, Title: "Incompatible versions",
		Text:  []string{"The Firebreak version on {nodes} is incompatible with the version on this node.", "The two groups of nodes do not replicate to each other, so each group has outdated copies of the other group's rows."},
		Steps: []Step{{Text: "Install the same version on all nodes, and restart them one by one (docs/guides/upgrade.md)."}},
	},
	{
		Cause: BufferSmall, Kind: Other, Severity: Notice, Title: "UDP buffer too small",
		Text: []string{"The host's UDP buffer is only {size}, so the host has dropped packets from other nodes."},
		Steps: []Step{
			{Text: "Run 'sysctl -w net.core.rmem_max={bytes}', and restart the node."},
			{Text: "To keep the setting after a reboot, write it into a file in /etc/sysctl.d. The Firebreak package raises it at each boot."},
		},
	},
	{
		Cause: CheckpointsFail, Kind: Copies, Severity: Warning, Alert: "FirebreakCheckpointsBehind", Title: "Checkpoints failing",
		Text:        []string{"The node's database checkpoints are failing or late: {detail}."},
		Steps:       []Step{{Text: "Check the checkpoint storage {storage}, and the node's access to it."}},
		FollowsHere: []Kind{Disk},
	},
	{
		Cause: CheckpointsPaused, Kind: Copies, Severity: Warning, Alert: "FirebreakCheckpointsBehind", Title: "No room for checkpoints",
		Text: []string{"The node has paused its database checkpoints in {storage}: {detail}."},
		Steps: []Step{
			{Text: "If the disk is short of space, free some. Checkpoints then resume by themselves."},
			{Text: "If they have reached their limit, raise the key 'checkpoint.max_mb' in the node's configuration file, and restart the node."},
		},
		FollowsHere: []Kind{Disk},
	},
	{
		Cause: CheckpointsLost, Kind: Copies, Severity: Notice, Title: "Checkpoints deleted",
		Text: []string{
			"At {detail}, the node found that files of its database checkpoints in {storage} were missing, so earlier checkpoints are lost.",
			"It continues with a copy of the whole database. This alarm ends after an hour.",
		},
		Steps: []Step{
			{Text: "Find out who or what deleted the files. To save disk space, set the key 'checkpoint.max_mb' in the node's configuration file instead."},
			{Text: "If you need to restore an earlier moment, use another node's checkpoints."},
		},
	},
	{
		Cause: CheckpointUnread, Kind: Copies, Severity: Warning, Title: "Checkpoints not verified",
		Text:  []string{"The node verifies its checkpoints with regular test restores, but has been unable to read a checkpoint since {detail}."},
		Steps: []Step{{Text: "Check that the node can read the checkpoint storage {storage}, and has disk space for a second database."}},
	},
	{
		Cause: CheckpointUnsound, Kind: Copies, Severity: Warning, Title: "Damaged checkpoint",
		Text:  []string{"A test restore found a damaged database checkpoint on {detail}."},
		Steps: []Step{{Text: "Check the checkpoint storage {storage}. If you need to restore, use another node's checkpoints."}},
	},
	{
		Cause: SchemaNotLoaded, Kind: Schema, Severity: Warning, Title: "Schema files not loaded",
		Text:  []string{"The node cannot load the schema files in {dir}, so the schema is unchanged: {detail}."},
		Steps: []Step{{Text: "Correct the files; the node reloads them automatically. To see all errors and how to fix them", Command: firebreak("schema", "status")}},
	},
	{
		Cause: SchemaConflict, Kind: Schema, Severity: Warning, Title: "Table defined twice",
		Text: []string{"Nodes that were apart have each defined the table {table}, and only one definition is in effect.", "This is not in effect: {lost}.", "Values that queries do not show are kept."},
		Steps: []Step{
			{Text: "Write the table with all the columns that you want into the schema files in DIR, and apply them", Command: firebreak("schema", "apply", "DIR"), Host: "{place}"},
		},
		Subject: []string{"table"},
	},
	{
		Cause: RowsMissed, Kind: NodeMissed, Severity: Warning, Alert: "FirebreakNodeCannotSpeakForItsRegion", Title: "Waiting for a missing node",
		Text: []string{"Node {region}/{worker} has not answered since this node started, so this node may be missing some of its rows.", "Routers treat this node's answers as stale."},
		Steps: []Step{
			{Text: "Start {region}/{worker}."},
			{Text: "If the missing node's host is permanently gone", Command: firebreak("leave", "{region}/{worker}", "--no-revoke"), Destroys: true},
		},
		Subject:     []string{"region", "worker"},
		FollowsNear: []Kind{Reseed, NodeSilent, Alone, NodeUnreachable},
	},
	{
		Cause: RecordsWithheld, Kind: Withheld, Severity: Warning, Alert: "FirebreakRecordsWithheld", Title: "Records withheld",
		Text:  []string{"The node is withholding {records}: it cannot apply this data from its peers, so queries do not show it."},
		Steps: []Step{{Text: "To see which records are withheld, and why", Command: firebreak("withheld", "list"), Host: "{place}"}},
	},
	{
		Cause: WithheldFull, Kind: Withheld, Severity: Critical, Alert: "FirebreakRecordsWithheld", Title: "Too many records withheld",
		Text:    []string{"The node has reached its limit of withheld records (received, but not applied) from {region}/{worker}, and accepts no more changes from that node."},
		Steps:   []Step{{Text: "Retry (release) or discard some of the withheld records. To list them", Command: firebreak("withheld", "list"), Host: "{place}"}},
		Subject: []string{"region", "worker"},
	},
	{
		Cause: SwitchesOn, Kind: Switches, Severity: Warning, Title: "Kill switch on",
		Text:  []string{"These kill switches are on in {file}: {switches}."},
		Steps: []Step{{Text: "Remove the kill switches from the file when they are no longer needed."}},
	},
	{
		Cause: ControlInvalid, Kind: Switches, Severity: Warning, Title: "Invalid control file",
		Text:    []string{"The control file is invalid, so the kill switches keep their previous settings: {detail}."},
		Steps:   []Step{{Text: "Correct {file}."}},
		Subject: []string{"file"},
	},
	{
		Cause: EmptyDiskAlone, Kind: Alone, Severity: Critical, Alert: "FirebreakNodeAlone", Title: "Empty disk and no peers",
		Text:        []string{"The node started with an empty disk, and no other node of its region answers.", "It rejects writes until it can recover its earlier rows from a peer."},
		Steps:       []Step{{Text: "Start another node of the region."}, {Text: "If no other node is left, restart this node without 'seeds' in its configuration file."}},
		FollowsNear: []Kind{Reseed, NodeSilent, RegionSilent},
	},
	{
		Cause: GlobalMetNoPeer, Kind: Alone, Severity: Warning, Alert: "FirebreakNodeAlone", Title: "Global node isolated",
		Text:        []string{"The global node has not reached any other global node since it started.", "It answers from its own disk, which may be out of date."},
		Steps:       []Step{{Text: "Start the other global nodes. If they are running, check the key 'seeds' in the configuration file. Also check that UDP traffic passes between their hosts."}},
		FollowsNear: []Kind{NodeSilent},
	},
}

// The causes after a reseed.
const (
	ReseedSettling Cause = "reseed-settling"
	ReseedWaits    Cause = "reseed-waits"
	ReseedMissed   Cause = "reseed-missed"
)

const keepsOldView = "Until the restore has finished, other regions use their last known state of this region."

// A node raises one of these at a time. The later stages of a reseed follow from the earlier
// ones at other nodes, so that the reseed is one alarm.
var reseedRows = []Row{
	{
		Cause: ReseedSettling, Kind: Reseed, Severity: Warning, Title: "Reseed waiting for workers",
		Text: []string{"Region {region} was reseeded (restored from a backup), and is waiting for the workers named in this alarm to publish their machines again.", keepsOldView},
		Steps: []Step{
			{Text: "A worker daemon publishes its machines automatically. On a worker without a daemon, check that the restored machines are still running, and confirm them", Command: firebreak("machine", "confirm"), Host: "{place}"},
		},
		Subject: []string{"region"},
	},
	{
		Cause: ReseedWaits, Kind: Reseed, Severity: Warning, Title: "Reseed in progress",
		Text:        []string{"Region {region} was reseeded (restored from a backup), and not enough of its workers have published their machines again.", keepsOldView},
		Steps:       []Step{{Text: "Start the nodes of the region that are down."}},
		Subject:     []string{"region"},
		FollowsNear: []Kind{Reseed},
	},
	{
		Cause: ReseedMissed, Kind: Reseed, Severity: Critical, Title: "Missed a reseed",
		Text: []string{"Region {region} was reseeded (restored from a backup) without this node.", "The node's database is from before the restore (generation {generation}), so its peers reject the node."},
		Steps: []Step{
			{Text: "To restart the node with an empty database and fetch the data from its peers", Command: firebreak("region", "reseed", "{region}", "--join", "{address}"), Destroys: true},
		},
		Subject: []string{"region", "generation"},
	},
}
