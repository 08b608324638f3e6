# Needs Prometheus 2.42 or later. Each alert links to its section in docs/guides/alerts.md.
#
# An alert resolves when its cause is fixed, not when the reports about it stop. While a process
# does not answer, its last values count. After a restart it reports nothing or zero for a while,
# which keep_firing_for bridges. Evicted nodes and removed regions no longer count.
#
# One cause fires one alert: "unless" suppresses the alerts that follow from another one. The
# label kind is the kind of the alarm in docs/reference/alarms.md.
#
# Where possible, a rule reads the metrics of the process itself, so that it needs no router.
# The routers' alarms (firebreak:troubles) add faults that no single process can see, and edges
# that Prometheus does not scrape. Their label follows is empty for a root cause. For an effect,
# it is the kind of the root cause, which is the effect's own kind if similar alarms are grouped.
groups:
  - name: firebreak
    rules:
      # The routers' values, or their last values while no router answers.
      - record: firebreak:directory_age_seconds
        expr: |-
          firebreak_router_directory_age_seconds
          or last_over_time(firebreak_router_directory_age_seconds[1d]) unless on () up{job="firebreak", role="router"} == 1
      - record: firebreak:region_covered
        expr: |-
          firebreak_router_region_covered
          or last_over_time(firebreak_router_region_covered[1d]) unless on () up{job="firebreak", role="router"} == 1
      # The alarms of firebreak status, with the name of the process in the label node. While
      # no router answers, the rule keeps its own last result. last_over_time would also bring
      # back alarms that had already cleared.
      - record: firebreak:troubles
        expr: |-
          label_replace(
            min by (kind, cause, severity, region, place, title, follows) (firebreak_router_trouble_since_seconds{role="router"}),
            "node", "$1", "place", "(?:[^ ]+/)?([^ /]+)"
          )
          or firebreak:troubles unless on () up{job="firebreak", role="router"} == 1
      # The same for the warnings of firebreak status.
      - record: firebreak:warnings
        expr: |-
          max by (kind, region) (firebreak_router_warnings{role="router"})
          or firebreak:warnings unless on () up{job="firebreak", role="router"} == 1
      # Routers without contact to a global node. Their view of the regions is outdated.
      - record: firebreak:deaf_routers
        expr: firebreak:directory_age_seconds > 15 or firebreak:directory_age_seconds < 0
      - record: firebreak:open_regions
        expr: |-
          min by (region) (firebreak:region_covered unless on (instance) firebreak:deaf_routers) == 0
          or count by (region) (firebreak:troubles{kind=~"region-(silent|unknown|unreported|stale)", cause=~"region-.+|no-gateway", region!="", follows=""})
      - record: firebreak:edge_up
        expr: max by (node) (label_replace(firebreak_router_edge_up{role="router"}, "node", "$1", "edge", "(.+)"))
      # Running nodes that routers or Prometheus cannot reach. An edge may have the name of a
      # node, and its certificate says nothing about that node.
      - record: firebreak:unreachable_nodes
        expr: |-
          count by (region, node) (
            firebreak:troubles{kind="node-unreachable", follows=~"|node-unreachable"}
            or firebreak:troubles{cause="certificate-host", follows=~"|bad-certificate"} and on (region, node) up{job="firebreak"} == 0
              unless on (node) firebreak:edge_up
          )
      - record: firebreak:full_disks
        expr: |-
          firebreak_disk_free_bytes < firebreak_disk_needed_bytes
          or firebreak_disk_writable == 0
          or firebreak:full_disks and on (instance) up{job="firebreak"} == 0
      - record: firebreak:slow_disks
        expr: firebreak_disk_fsync_seconds >= 2 or firebreak:slow_disks and on (instance) up{job="firebreak"} == 0
      # An autoscaling group that replaces hosts, or has scaled to zero, is no outage.
      - alert: FirebreakRegionNotCovered
        expr: firebreak:open_regions unless on (region) firebreak:troubles{cause=~"region-(shut-down|host-silent|replacing|hosts-awaited)"}
        for: 1m
        keep_firing_for: 5m
        labels: {severity: critical, kind: region-silent}
        annotations:
          summary: "Region {{ $labels.region }} is unreachable or out of date."
          description: >-
            Answers about this region are missing machines or are stale, and edges continue with its last known
            machines. Run 'firebreak status' for the cause. Start the region's gateways, or repair the network
            to them. If all its nodes are lost, see docs/runbooks/region-gone.md.
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakregionnotcovered
      - alert: FirebreakDirectoryOld
        expr: count(firebreak:deaf_routers) > 0
        for: 1m
        keep_firing_for: 5m
        labels: {severity: critical, kind: global-silent}
        annotations:
          summary: "Routers without contact to a global node: {{ $value }}."
          description: >-
            Routers and edges continue with their last known data, but an app that is new in a region cannot be
            found from other regions. Start a global node, or repair the network to it. If all global nodes are
            lost, see docs/runbooks/global-gone.md.
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakdirectoryold
      - alert: FirebreakNodeDown
        expr: |-
          up{job="firebreak", role!="edge"} == 0
          unless on (role) (sum by (role) (up{job="firebreak", role="global"}) == 0 and on () firebreak:deaf_routers)
          unless on (region) firebreak:open_regions
          unless on (region, node) firebreak:unreachable_nodes
          unless on (region, node) firebreak:troubles{cause="vanished"}
          unless on (region, node) firebreak:troubles{kind="alone", follows=~"|alone"}
          unless on (region, node) firebreak:troubles{kind=~"node-(silent|unreachable|denied)", follows="certificate"}
        for: 2m
        labels: {severity: warning, kind: node-silent}
        annotations:
          summary: "The {{ $labels.role }} process {{ $labels.node }} does not answer Prometheus."
          description: >-
            Other processes of its role take over its work. The machines of a region node that is down get
            traffic only if no other machine is available. On its host, check 'systemctl status
            firebreak-{{ $labels.role }}' and start it. If the host is permanently gone, 'firebreak status'
            prints the command that removes it.
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreaknodedown
      - alert: FirebreakNodeUnreachable
        expr: |-
          firebreak:unreachable_nodes
          or up{job="firebreak", role="edge"} == 0 and on (node) firebreak:edge_up == 1
        for: 2m
        keep_firing_for: 5m
        labels: {severity: warning, kind: node-unreachable}
        annotations:
          summary: "{{ $labels.node }} is running, but routers or Prometheus cannot reach it at its address."
          description: >-
            Do not restart or evict it. Check that its grpc.advertise address (metrics.advertise for an edge)
            still belongs to the host, that the firewall allows that TCP port, and that its certificate is valid
            for that address. The Targets page of Prometheus shows the last scrape error.
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreaknodeunreachable
      - alert: FirebreakNodeAlone
        expr: count by (region, node) (firebreak:troubles{kind="alone", follows=~"|alone"})
        for: 2m
        keep_firing_for: 5m
        labels: {severity: warning, kind: alone}
        annotations:
          summary: "Node {{ $labels.node }} is running, but is cut off from the other nodes of its cluster."
          description: >-
            The node neither receives nor sends changes. Allow UDP traffic to its gossip port (by default 7400
            in a region, 7500 for global nodes), and check gossip.advertise and gossip.seeds in its
            configuration file.
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreaknodealone
      - alert: FirebreakNodeFlapping
        expr: count by (region, node) (firebreak:troubles{kind="flapping", follows=~"|flapping"})
        keep_firing_for: 5m
        labels: {severity: warning, kind: flapping}
        annotations:
          summary: "Node {{ $labels.node }} is repeatedly declared dead and then returns."
          description: >-
            Each time, its machines become the last choice for traffic. Check its network for packet loss, and
            its host for a shortage of CPU or memory.
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreaknodeflapping
      - alert: FirebreakEdgeDown
        expr: |-
          count by (node) (
            firebreak:troubles{kind="edge-silent", cause!="proxy-gone", follows!="router-starved"}
            or up{job="firebreak", role="edge"} == 0 unless on () up{job="firebreak", role="router"} == 1
          )
        for: 1m
        keep_firing_for: 5m
        labels: {severity: critical, kind: edge-silent}
        annotations:
          summary: "Edge {{ $labels.node }} is not connected to any router, so its proxy receives at most its home's changes."
          description: >-
            The edge has stopped, its certificate has expired, or it cannot reach the routers. On its host,
            check 'systemctl status firebreak-edge' and start it. If the edge is permanently gone, 'firebreak
            status' prints the command that removes it.
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakedgedown
      - alert: FirebreakNoTargets
        expr: absent(up{job="firebreak"})
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus has no Firebreak targets, so no other Firebreak alert can fire."
          description: >-
            The router that lists the targets does not answer Prometheus. Start that router, or set another one
            under http_sd_configs in prometheus.yml.
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreaknotargets
      - alert: FirebreakNodeRestarts
        expr: |-
          changes(process_start_time_seconds{job="firebreak"}[30m]) > 3
          or firebreak_recent_crashes >= 3
          or on (region, node) count by (region, node) (firebreak:troubles{kind="restarts"})
        labels: {severity: warning, kind: restarts}
        annotations:
          summary: "{{ $labels.node }} keeps restarting."
          description: >-
            The process started more than three times in 30 minutes, or crashed three times in ten minutes. The
            cause is in its log before each start, for example in 'journalctl -u firebreak-region'.
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreaknoderestarts
      - alert: FirebreakNodeCannotSpeakForItsRegion
        expr: |-
          (
            firebreak_region_fit
            or last_over_time(firebreak_region_fit[1d]) and on (instance) up{job="firebreak"} == 0
          ) == 0
          unless on (region) firebreak:open_regions
          unless on (region, node) firebreak:troubles{kind="node-unready", follows=~"alone|disk|disk-slow"}
          or on (region, node) count by (region, node) (firebreak:troubles{kind=~"node-(unready|missed)", follows=~"|node-(unready|missed)"})
        for: 5m
        keep_firing_for: 5m
        labels: {severity: warning, kind: node-unready}
        annotations:
          summary: "{{ $labels.node }} is running, but is not ready or has not caught up with its region."
          description: >-
            A gateway in this state may be missing rows, so routers use the region's other gateways. Run
            'firebreak status' for the reason.
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreaknodecannotspeakforitsregion
      - alert: FirebreakNodeBehind
        expr: |-
          (
            firebreak_replica_behind_versions
            or last_over_time(firebreak_replica_behind_versions[1d]) and on (instance) up{job="firebreak"} == 0
          ) > 0
        for: 10m
        keep_firing_for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} is {{ $value }} changes behind a peer."
          description: >-
            The node has been missing changes for ten minutes, so it may serve outdated rows. Check that it can
            reach its peers, and that its disk is not too slow.
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreaknodebehind
      - alert: FirebreakMachinesContested
        expr: |-
          max by (region) (firebreak_region_contested_machines) > 0
          or max by (region) (last_over_time(firebreak_region_contested_machines[1d])) > 0 unless on (region) up{job="firebreak"} == 1
        for: 5m
        keep_firing_for: 5m
        labels: {severity: warning, kind: contested}
        annotations:
          summary: "{{ $value }} machines in region {{ $labels.region }} run on several workers at once."
          description: >-
            All copies get traffic. 'firebreak status' names the machines. Run 'firebreak machine takeover ID'
            on the worker that should keep a machine; the other workers then stop their copies.
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakmachinescontested
      - alert: FirebreakMachinesInSeveralRegions
        expr: |-
          max(firebreak_router_contested_machines) > 0
          or max(last_over_time(firebreak_router_contested_machines[1d])) > 0 unless on () up{job="firebreak", role="router"} == 1
        for: 5m
        keep_firing_for: 5m
        labels: {severity: warning, kind: contested}
        annotations:
          summary: "{{ $value }} machines run in several regions under the same ID."
          description: >-
            All copies get traffic. 'firebreak status' names the machines. Stop all copies but one, and run
            'firebreak machine withdraw ID' on the worker of each stopped copy.
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakmachinesinseveralregions
      - alert: FirebreakWithdrawalsHeld
        expr: |-
          max by (region) (firebreak_report_held_withdrawals) > 0
          or max by (region) (last_over_time(firebreak_report_held_withdrawals[1d])) > 0 unless on (region) up{job="firebreak"} == 1
        for: 1m
        keep_firing_for: 5m
        labels: {severity: warning, kind: reports}
        annotations:
          summary: "Region {{ $labels.region }} withdrew most of its apps at once, and the brake is holding back {{ $value }} withdrawals."
          description: >-
            The apps stay in the directory in case the withdrawal was a mistake. If they should run there, have
            their workers list their machines again. If they are really gone, run 'firebreak region release
            {{ $labels.region }}'.
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakwithdrawalsheld
      - alert: FirebreakRecordsWithheld
        expr: |-
          (
            firebreak_store_withheld_records
            or last_over_time(firebreak_store_withheld_records[1d]) and on (instance) up{job="firebreak"} == 0
          ) > 0
        for: 5m
        keep_firing_for: 5m
        labels: {severity: warning, kind: withheld}
        annotations:
          summary: "Node {{ $labels.node }} is withholding {{ $value }} records."
          description: >-
            The node received records that it cannot show to queries, for example because it does not have their
            table. Run 'firebreak withheld list' on its host to see the reason for each.
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakrecordswithheld
      - alert: FirebreakMachinesUnconfirmed
        expr: |-
          (
            firebreak_region_unconfirmed_machines
            or last_over_time(firebreak_region_unconfirmed_machines[1d]) and on (instance) up{job="firebreak"} == 0
          ) > 0
        for: 10m
        keep_firing_for: 5m
        labels: {severity: warning, kind: machines}
        annotations:
          summary: "The daemon of worker {{ $labels.node }} has not confirmed {{ $value }} machines."
          description: >-
            The node lost data or returned after an eviction, so it may list machines that no longer run. Have
            the worker daemon send its full list. Without a daemon, check 'firebreak machine list' on that host,
            and run 'firebreak machine confirm' if it is right, or 'firebreak machine reconcile' with the right
            list.
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakmachinesunconfirmed
      - alert: FirebreakMachinesEnded
        expr: |-
          (
            firebreak_region_machines_ended_at_once
            or last_over_time(firebreak_region_machines_ended_at_once[1d]) and on (instance) up{job="firebreak"} == 0
          ) > 0
        keep_firing_for: 5m
        labels: {severity: critical, kind: machines-ended}
        annotations:
          summary: "A single request removed {{ $value }} machines of worker {{ $labels.node }}."
          description: >-
            These machines get no traffic. If they are still running, publish them again with the command that
            'firebreak status' prints. If the removal was intended, run 'firebreak machine confirm' on that
            host, or wait an hour.
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakmachinesended
      # A short-lived certificate does not fire this alert while its process renews it on time.
      - alert: FirebreakCertificateEnds
        expr: |-
          (
            firebreak_certificate_not_after_seconds unless on (instance) firebreak_certificate_renews_seconds > time() - 600
            or last_over_time(firebreak_certificate_not_after_seconds[15d:5m]) and on (instance) up{job="firebreak"} == 0
          ) - time() < 7 * 86400
          or on (region, node) count by (region, node, title) (firebreak:troubles{cause=~"certificate-expire[sd]"})
          or count by (region, node, title) (firebreak:troubles{cause=~"caller-expire[sd]"})
        keep_firing_for: 5m
        labels: {severity: warning, kind: certificate}
        annotations:
          summary: >-
            {{ if $labels.title }}{{ $labels.title }}.
            {{- else if lt $value 0.0 }}The certificate of {{ $labels.node }} has expired.
            {{- else }}The certificate of {{ $labels.node }} expires in {{ $value | humanizeDuration }}.{{ end }}
          description: >-
            All new connections with an expired certificate are rejected. The certificate belongs to a Firebreak
            process, or to a client such as a proxy or Prometheus. 'firebreak status' names it and prints the
            steps to renew it.
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakcertificateends
      - alert: FirebreakRenewalOverdue
        expr: count by (region) (firebreak:troubles{cause="renewal-overdue", follows=~"|renewal"})
        keep_firing_for: 5m
        labels: {severity: warning, kind: renewal}
        annotations:
          summary: "Processes{{ with $labels.region }} in region {{ . }}{{ end }} cannot renew their certificates."
          description: >-
            'firebreak status' shows the error and when the first certificate expires. Check that the processes
            can reach the gRPC port of a global node, and that their clocks agree. They keep trying. Once a
            certificate has expired, its host must join again with a token.
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakrenewaloverdue
      - alert: FirebreakDiskFull
        expr: firebreak:full_disks or on (region, node) count by (region, node) (firebreak:troubles{cause=~"disk-low|disk-unwritable"})
        for: 2m
        keep_firing_for: 5m
        labels: {severity: warning, kind: disk}
        annotations:
          summary: "The disk of {{ $labels.node }} is almost full or not writable."
          description: >-
            The process cannot write, or soon will be unable to. Free up space on the disk that holds its data
            directory. A global node that cannot write stops serving routers, unless no other global node is
            serving and can write.
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakdiskfull
      - alert: FirebreakDiskSlow
        expr: firebreak:slow_disks or on (region, node) count by (region, node) (firebreak:troubles{kind="disk-slow"})
        for: 2m
        keep_firing_for: 5m
        labels: {severity: warning, kind: disk-slow}
        annotations:
          summary: "The disk of {{ $labels.node }} takes two seconds or more for an fsync."
          description: >-
            Writes wait or time out. Reduce the load on that disk, or replace it.
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakdiskslow
      - alert: FirebreakCheckpointsBehind
        expr: |-
          time() - (
            firebreak_checkpoint_alive_timestamp_seconds
            or last_over_time(firebreak_checkpoint_alive_timestamp_seconds[1d]) and on (instance) up{job="firebreak"} == 0
          ) > 600
        for: 10m
        labels: {severity: warning, kind: copies}
        annotations:
          summary: "The checkpoints of node {{ $labels.node }} are more than ten minutes behind."
          description: >-
            A restore from this node's checkpoints would lose recent changes. Run 'firebreak status' for the
            error, and check the checkpoint storage and the node's access to it.
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakcheckpointsbehind
      - alert: FirebreakProxyNotUpdated
        expr: count by (kind, node) (firebreak:troubles{kind=~"template|xds"})
        for: 2m
        keep_firing_for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Edge {{ $labels.node }} cannot update its proxy ({{ $labels.kind }})."
          description: >-
            The proxy continues with its last known machines. 'firebreak status' names the file or xDS client,
            and the reason. Fix the cause; the edge retries automatically.
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakproxynotupdated
      - alert: FirebreakProxyBroken
        expr: count(firebreak:troubles{kind="proxy-broken", follows=~"|proxy-broken"})
        for: 1m
        keep_firing_for: 5m
        labels: {severity: critical, kind: proxy-broken}
        annotations:
          summary: "The check of one or more proxies hangs or keeps failing, so they may not serve requests."
          description: >-
            'firebreak status' names the proxies. If this began with a deploy, withdraw its machines. Then restart
            the proxies that hang.
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakproxybroken
      - alert: FirebreakChangesHeld
        expr: |-
          max(
            firebreak_router_canary_holds
            or last_over_time(firebreak_router_canary_holds[1d]) and on (instance) up{job="firebreak"} == 0
          ) > 0
        for: 1m
        keep_firing_for: 5m
        labels: {severity: critical, kind: held}
        annotations:
          summary: "Changes to an app stay in their region, or a proxy withholds them, because proxies crashed, hung or failed their check."
          description: >-
            Proxies without the changes keep the app's previous machines. 'firebreak status' names the app and the
            proxies. Restart those proxies, and fix, withdraw or deny the machine that broke them.
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakchangesheld
      # The gateway with the best view counts, because one that is cut off sees dead hosts everywhere.
      # Short apps without series of their own are one alert for their region. While no gateway
      # answers, firing alerts stay, and no new one begins.
      - alert: FirebreakAppShort
        expr: |-
          (
            max by (region, app) (firebreak_region_app_healthy_machines / firebreak_region_app_machines) < 0.5
              unless on (region) firebreak_region_short_apps == 0
            or min by (region) (firebreak_region_omitted_apps{short="true"}) > 0
            or count by (region, app) (ALERTS{alertname="FirebreakAppShort", alertstate="firing"})
              and on (region) up{job="firebreak"} == 0 unless on (region) firebreak_region_short_apps
          )
          unless on (region) firebreak_router_region_draining == 1
        for: 10m
        keep_firing_for: 5m
        labels: {severity: warning, kind: apps-unroutable}
        annotations:
          summary: "{{ with $labels.app }}App {{ . }} is{{ else }}More than 500 apps are{{ end }} short of healthy machines in region {{ $labels.region }}."
          description: >-
            For ten minutes, more than half of the machines have failed their checks, been starting, or been on
            dead hosts. Stopping and drained machines do not count. Run
            {{ with $labels.app }}'firebreak explain {{ . }}'{{ else }}'firebreak app list'{{ end }} to see which.
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakappshort
      # A region that does not answer has its own alert.
      - alert: FirebreakAppSpills
        expr: max by (region) (firebreak:warnings{kind="spill"}) unless on (region) firebreak:open_regions
        for: 2m
        keep_firing_for: 5m
        labels: {severity: warning, kind: spill}
        annotations:
          summary: "Traffic spills from region {{ $labels.region }} to other regions."
          description: >-
            An app there is short of healthy machines, or has lost all of them. The other regions need the
            capacity for its traffic. 'firebreak status' names the app and the cause.
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakappspills
      - alert: FirebreakRequestsFail
        expr: max by (kind) (firebreak:warnings{kind=~"path|unserved|requests"})
        for: 2m
        keep_firing_for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Requests fail at some edges ({{ $labels.kind }})."
          description: >-
            An edge cannot connect to a region, a route has lost its machines, or an app's errors have risen.
            'firebreak status' names the edge or the app, and the cause.
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakrequestsfail
      - alert: FirebreakWarning
        expr: max by (kind) (firebreak:warnings{kind!~"spill|short|path|unserved|requests"})
        for: 15m
        keep_firing_for: 5m
        labels: {severity: info}
        annotations:
          summary: "Firebreak has a warning of kind {{ $labels.kind }}."
          description: >-
            No other alert covers this warning. Run 'firebreak status' to see what is wrong and how to fix it.
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakwarning
      # Fires for a root cause, and keeps firing if that alarm becomes the effect of another one.
      - alert: FirebreakNeedsAttention
        expr: |-
          (
            max by (kind, region) (firebreak_router_troubles{kind!="node-missed"}) > 0
            or count by (kind, region) (firebreak:troubles) and on (kind, region) ALERTS{alertname="FirebreakNeedsAttention"}
          )
          unless on (kind, region) ALERTS{alertname!="FirebreakNeedsAttention", alertname=~"Firebreak.+", alertstate="firing"}
          unless on (kind, region) (firebreak_router_troubles{kind=~"region-(un.+|stale)"} and on (region) firebreak:open_regions
            unless on (region) firebreak:troubles{cause="region-hosts-awaited"})
          unless on (kind, region) (firebreak:troubles{cause="certificate-host"} and on (region, node) firebreak:unreachable_nodes)
          unless on (kind, region) (firebreak:troubles{cause=~"vanished|region-shut-down"} unless on (kind, region) firebreak:troubles{cause!~"vanished|region-shut-down"})
        for: 15m
        keep_firing_for: 5m
        labels: {severity: info}
        annotations:
          summary: "Firebreak has an alarm of kind {{ $labels.kind }}{{ with $labels.region }} in region {{ . }}{{ end }}."
          description: >-
            No other alert covers this alarm. Run 'firebreak status' to see what is wrong and how to fix it.
            docs/reference/alarms.md lists the kinds.
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakneedsattention
