package trouble

import "slices"

// alarmRows are the causes that a process finds in its own work.
//
// Processes that raise an alarm about the same thing give it the same arguments, so that the
// fleet shows it once. No command has a flag that skips a guard: the guard's error names it.
var alarmRows = slices.Concat(nodeRows, reseedRows, machineRows, sourceRows, reportRows, proxyRows, appRows)

// AlarmRows returns the rows of the causes that a process finds in its own work.
func AlarmRows() []Row { return slices.Clone(alarmRows) }

// The kinds whose first row is in this file.
const (
	NodeMissed Kind = "node-missed" // a node may lack rows of a node that is silent
	Copies     Kind = "copies"      // checkpoints fail, or are not stored off the host
	Schema     Kind = "schema"      // schema files are not applied
	Withheld   Kind = "withheld"    // records are received but not shown
	Switches   Kind = "switches"    // a switch of the control file is on, or the file is invalid
	Reseed     Kind = "reseed"      // a region was restored from another database
)

// The causes in a node's database, mesh, clock and files.
const (
	LogPinned         Cause = "log-pinned"
	LogTooLong        Cause = "log-too-long"
	ClockWrong        Cause = "clock-wrong"
	ClocksDiffer      Cause = "clocks-differ"
	VersionsApart     Cause = "versions-apart"
	BufferSmall       Cause = "buffer-small"
	CheckpointsFail   Cause = "checkpoints-fail"
	CheckpointUnread  Cause = "checkpoint-unread"
	CheckpointUnsound Cause = "checkpoint-unsound"
	SchemaNotLoaded   Cause = "schema-not-loaded"
	RowsMissed        Cause = "rows-missed"
	RecordsWithheld   Cause = "records-withheld"
	WithheldFull      Cause = "withheld-full"
	SwitchesOn        Cause = "switches-on"
	ControlInvalid    Cause = "control-invalid"
	EmptyDiskAlone    Cause = "empty-disk-alone"
	GlobalMetNoPeer   Cause = "global-met-no-peer"
)

var nodeRows = []Row{
	{
		Cause: LogPinned, Kind: Disk, Severity: Warning, Title: "Database log keeps growing",
		Text:  []string{"The write-ahead log of the database has {size}.", "It cannot be truncated while it has this reader: {readers}."},
		Steps: []Step{{Text: "End the reader."}},
	},
	{
		Cause: LogTooLong, Kind: Disk, Severity: Critical, Title: "Replication paused",
		Text:        []string{"The write-ahead log of the database is too long, so the node applies no changes of its peers."},
		Steps:       []Step{{Text: "End programs that read the database file, and check its disk."}},
		FollowsHere: []Kind{Disk, SlowDisk},
	},
	{
		Cause: ClockWrong, Kind: Clock, Severity: Warning, Title: "Wrong clock",
		Text:  []string{"The host's clock is {offset} the median of {peers} peers.", "If two nodes write one shared row at about the same time, the earlier write may win."},
		Steps: []Step{{Text: "Set the host's clock."}},
	},
	{
		Cause: ClocksDiffer, Kind: Clock, Severity: Warning, Title: "Clocks differ",
		Text:  []string{"The host's clock is {offset} those of its peers.", "Too few peers answer ({peers}) to tell which clock is wrong."},
		Steps: []Step{{Text: "Compare the output of 'date' on the hosts, and set the wrong clock."}},
	},
	{
		Cause: VersionsApart, Kind: Other, Severity: Critical, Title: "Incompatible versions",
		Text:  []string{"The version of Firebreak on {nodes} is too different to talk to this one.", "Each part of the cluster shows the rows of the other part as they last were."},
		Steps: []Step{{Text: "Install one version on all nodes, and restart them one by one (docs/guides/upgrade.md)."}},
	},
	{
		Cause: BufferSmall, Kind: Other, Severity: Notice, Title: "UDP buffer too small",
		Text: []string{"The host's buffer for UDP packets has {size}, and has dropped packets of other nodes."},
		Steps: []Step{
			{Text: "Run 'sysctl -w net.core.rmem_max={bytes} net.core.wmem_max={bytes}', and restart the node."},
			{Text: "To keep the setting, copy deploy/systemd/firebreak-sysctl.conf into /etc/sysctl.d."},
		},
	},
	{
		Cause: CheckpointsFail, Kind: Copies, Severity: Warning, Alert: "FirebreakCheckpointsBehind", Title: "Problem with checkpoints",
		Text:        []string{"Checkpoints do not work as they should: {detail}."},
		Steps:       []Step{{Text: "Check the storage {storage}, and the node's access to it."}},
		FollowsHere: []Kind{Disk},
	},
	{
		Cause: CheckpointUnread, Kind: Copies, Severity: Warning, Title: "Checkpoints not tested",
		Text:  []string{"The node restores a checkpoint regularly to test it, and has not been able to read one since {detail}."},
		Steps: []Step{{Text: "Check that the node may read the storage {storage}, and has room for a second database."}},
	},
	{
		Cause: CheckpointUnsound, Kind: Copies, Severity: Warning, Title: "Damaged checkpoint",
		Text:  []string{"The node restored a checkpoint to test it, and found it damaged on {detail}."},
		Steps: []Step{{Text: "Check the storage {storage}. For a restore, use the checkpoints of another node."}},
	},
	{
		Cause: SchemaNotLoaded, Kind: Schema, Severity: Warning, Title: "Schema files not loaded",
		Text:  []string{"The files in {dir} are not loaded, so the schema stays as it is: {detail}."},
		Steps: []Step{{Text: "Correct the files; the node reads them again by itself. To see all errors and their remedies", Command: firebreak("schema", "status")}},
	},
	{
		Cause: RowsMissed, Kind: NodeMissed, Severity: Warning, Alert: "FirebreakNodeCannotSpeakForItsRegion", Title: "Waits for a missing node",
		Text: []string{"Node {region}/{worker} has not answered since this node started, so this node may lack some of its rows.", "Routers treat this node's answers as stale."},
		Steps: []Step{
			{Text: "Start {region}/{worker}."},
			{Text: "If its host is gone for good", Command: firebreak("worker", "evict", "{region}/{worker}"), Destroys: true},
		},
		Subject:     []string{"region", "worker"},
		FollowsNear: []Kind{Reseed, NodeSilent, Alone, NodeUnreachable},
	},
	{
		Cause: RecordsWithheld, Kind: Withheld, Severity: Warning, Alert: "FirebreakRecordsWithheld", Title: "Records withheld",
		Text:  []string{"The node has received {records} that it does not show."},
		Steps: []Step{{Text: "To see which, and why", Command: firebreak("withheld", "list"), Host: "{place}"}},
	},
	{
		Cause: WithheldFull, Kind: Withheld, Severity: Critical, Alert: "FirebreakRecordsWithheld", Title: "Too many records withheld",
		Text:    []string{"The node withholds so many records of {region}/{worker} that it accepts no more changes from there."},
		Steps:   []Step{{Text: "Release or discard some of them. To list them", Command: firebreak("withheld", "list"), Host: "{place}"}},
		Subject: []string{"region", "worker"},
	},
	{
		Cause: SwitchesOn, Kind: Switches, Severity: Warning, Title: "Kill switch on",
		Text:  []string{"These switches are on in {file}: {switches}."},
		Steps: []Step{{Text: "Remove them from the file when they are no longer needed."}},
	},
	{
		Cause: ControlInvalid, Kind: Switches, Severity: Warning, Title: "Invalid control file",
		Text:    []string{"The last change of the control file is ignored, and the switches stay as they were: {detail}."},
		Steps:   []Step{{Text: "Correct {file}."}},
		Subject: []string{"file"},
	},
	{
		Cause: EmptyDiskAlone, Kind: Alone, Severity: Critical, Alert: "FirebreakNodeAlone", Title: "Empty disk, and no peer",
		Text:        []string{"The node has an empty disk, and no other node of its region answers.", "It accepts no writes, because they may have rows that it wrote earlier."},
		Steps:       []Step{{Text: "Start another node of the region."}, {Text: "If none is left, restart this one without 'seeds' in its configuration file."}},
		FollowsNear: []Kind{Reseed, NodeSilent},
	},
	{
		Cause: GlobalMetNoPeer, Kind: Alone, Severity: Warning, Alert: "FirebreakNodeAlone", Title: "Hears no other global node",
		Text:        []string{"The global node has met no other one since it started.", "It answers from its own disk, which may be out of date."},
		Steps:       []Step{{Text: "Start the other global nodes. If they run, check 'seeds', and that UDP passes between their hosts."}},
		FollowsNear: []Kind{NodeSilent},
	},
}

// The causes after a reseed.
const (
	ReseedSettling  Cause = "reseed-settling"
	ReseedWaits     Cause = "reseed-waits"
	ReseedUnwritten Cause = "reseed-unwritten"
	ReseedMissed    Cause = "reseed-missed"
)

const keepsOldView = "Meanwhile other regions keep what they knew about it."

var writeGeneration = Step{Text: `Write generation = "{generation}" into the configuration file of each node of {region}, and reload the node (systemctl reload firebreak-region).`}

// A node raises one of these at a time. The later stages of a reseed follow from the earlier
// ones at other nodes, so that the reseed is one trouble.
var reseedRows = []Row{
	{
		Cause: ReseedSettling, Kind: Reseed, Severity: Warning, Title: "Reseed waits for workers",
		Text: []string{"Region {region} was reseeded, and waits for these workers to list their machines.", keepsOldView},
		Steps: []Step{
			{Text: "The daemon of a worker sends its list by itself. Without a daemon, check that the machines in the restored data still run, and confirm them", Command: firebreak("machine", "confirm"), Host: "{place}"},
			writeGeneration,
		},
		Subject: []string{"region"},
	},
	{
		Cause: ReseedWaits, Kind: Reseed, Severity: Warning, Title: "Reseed under way",
		Text:        []string{"Region {region} was reseeded, and not enough of its workers have listed their machines yet.", keepsOldView},
		Steps:       []Step{{Text: "Start the nodes of the region that are down."}, writeGeneration},
		Subject:     []string{"region"},
		FollowsNear: []Kind{Reseed},
	},
	{
		Cause: ReseedUnwritten, Kind: Reseed, Severity: Notice, Title: "Reseed not finished",
		Text:        []string{"Region {region} was reseeded, and configuration files still have its old generation.", "A node that starts with such a file and an empty disk cannot join."},
		Steps:       []Step{writeGeneration},
		Subject:     []string{"region"},
		FollowsNear: []Kind{Reseed},
	},
	{
		Cause: ReseedMissed, Kind: Reseed, Severity: Critical, Title: "Missed a reseed",
		Text: []string{"Region {region} was reseeded without this node.", "Its database is of the old generation {generation}, so its peers refuse it."},
		Steps: []Step{
			{Text: "To let it start empty and fetch the data from its peers", Command: firebreak("region", "reseed", "{region}", "--join", "{address}"), Destroys: true},
		},
		Subject: []string{"region", "generation"},
	},
}
