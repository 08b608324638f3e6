# Needs Prometheus 2.42 or later. Each alert names the section of docs/guides/alerts.md
# that ends it.
#
# An alert ends when its trouble has ended, and not because nobody tells of it: what a
# process said last counts while it does not answer, and a restart, after which it says
# nothing or zero for a while, ends none (keep_firing_for). What is evicted or removed
# counts no more.
#
# One cause is one alert: what follows from another alert is left out (unless). The label
# kind is that of the trouble in docs/reference/troubles.md.
#
# A rule reads the metrics of the process itself where it can, so that it needs no router.
# The routers' troubles add what no single process sees, and edges that are not scraped.
# Their label follows is empty for a root. For an effect it is the kind of the root, which is
# the effect's own kind if many alike troubles are listed as one.
groups:
  - name: firebreak
    rules:
      # What routers say; if none of them answers, what they said last.
      - record: firebreak:directory_age_seconds
        expr: |-
          firebreak_router_directory_age_seconds
          or last_over_time(firebreak_router_directory_age_seconds[1d]) unless on () up{job="firebreak", role="router"} == 1
      - record: firebreak:region_covered
        expr: |-
          firebreak_router_region_covered
          or last_over_time(firebreak_router_region_covered[1d]) unless on () up{job="firebreak", role="router"} == 1
      # The troubles of firebreak status, with the name of the process in the label node. While
      # no router answers, the rule keeps its own last result. That has none of the troubles
      # that ended earlier, as last_over_time would.
      - record: firebreak:troubles
        expr: |-
          label_replace(
            min by (kind, cause, severity, region, place, title, follows) (firebreak_router_trouble_since_seconds{role="router"}),
            "node", "$1", "place", "(?:[^ ]+/)?([^ /]+)"
          )
          or firebreak:troubles unless on () up{job="firebreak", role="router"} == 1
      # Routers that hear no global node: what they say of regions is old.
      - record: firebreak:deaf_routers
        expr: firebreak:directory_age_seconds > 15 or firebreak:directory_age_seconds < 0
      - record: firebreak:open_regions
        expr: |-
          min by (region) (firebreak:region_covered unless on (instance) firebreak:deaf_routers) == 0
          or count by (region) (firebreak:troubles{kind=~"region-(silent|unknown|unreported|stale)", cause=~"region-.+|no-gateway", region!="", follows=""})
      - record: firebreak:edge_up
        expr: max by (node) (label_replace(firebreak_router_edge_up{role="router"}, "node", "$1", "edge", "(.+)"))
      # Nodes that run, and that routers or Prometheus cannot reach. An edge may have the name of a
      # node, and its certificate says nothing about that node.
      - record: firebreak:unreachable_nodes
        expr: |-
          count by (region, node) (
            firebreak:troubles{kind="node-unreachable", follows=~"|node-unreachable"}
            or firebreak:troubles{cause="certificate-host", follows=~"|bad-certificate"} and on (region, node) up{job="firebreak"} == 0
              unless on (node) firebreak:edge_up
          )
      # Nodes of the previous release have only the metrics of the third line.
      - record: firebreak:full_disks
        expr: |-
          firebreak_disk_free_bytes < firebreak_disk_needed_bytes
          or firebreak_disk_writable == 0
          or firebreak_region_disk_free_bytes < 2 * firebreak_region_database_bytes unless firebreak_disk_writable
          or firebreak:full_disks and on (instance) up{job="firebreak"} == 0
      - record: firebreak:slow_disks
        expr: firebreak_disk_fsync_seconds >= 2 or firebreak:slow_disks and on (instance) up{job="firebreak"} == 0
      - alert: FirebreakRegionNotCovered
        expr: firebreak:open_regions
        for: 1m
        keep_firing_for: 5m
        labels: {severity: critical, kind: region-silent}
        annotations:
          summary: "Region {{ $labels.region }} is not covered: answers lack its machines, or they are old."
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakregionnotcovered
      - alert: FirebreakDirectoryOld
        expr: count(firebreak:deaf_routers) > 0
        for: 1m
        keep_firing_for: 5m
        labels: {severity: critical, kind: global-silent}
        annotations:
          summary: "Routers that hear no global node: {{ $value }}."
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakdirectoryold
      - alert: FirebreakNodeDown
        expr: |-
          up{job="firebreak", role!="edge"} == 0
          unless on (role) (sum by (role) (up{job="firebreak", role="global"}) == 0 and on () firebreak:deaf_routers)
          unless on (region) firebreak:open_regions
          unless on (region, node) firebreak:unreachable_nodes
          unless on (region, node) firebreak:troubles{kind="alone", follows=~"|alone"}
          unless on (region, node) firebreak:troubles{kind=~"node-(silent|unreachable|denied)", follows="certificate"}
        for: 2m
        labels: {severity: warning, kind: node-silent}
        annotations:
          summary: "{{ $labels.role }} node {{ $labels.node }} does not answer."
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreaknodedown
      - alert: FirebreakNodeUnreachable
        expr: |-
          firebreak:unreachable_nodes
          or up{job="firebreak", role="edge"} == 0 and on (node) firebreak:edge_up == 1
        for: 2m
        keep_firing_for: 5m
        labels: {severity: warning, kind: node-unreachable}
        annotations:
          summary: "{{ $labels.node }} runs, and cannot be reached at its address."
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreaknodeunreachable
      - alert: FirebreakNodeAlone
        expr: count by (region, node) (firebreak:troubles{kind="alone", follows=~"|alone"})
        for: 2m
        keep_firing_for: 5m
        labels: {severity: warning, kind: alone}
        annotations:
          summary: "Node {{ $labels.node }} hears no other node of its cluster."
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreaknodealone
      - alert: FirebreakNodeFlapping
        expr: count by (region, node) (firebreak:troubles{kind="flapping", follows=~"|flapping"})
        keep_firing_for: 5m
        labels: {severity: warning, kind: flapping}
        annotations:
          summary: "Node {{ $labels.node }} is declared dead and returns, again and again."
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
          summary: "Edge {{ $labels.node }} follows no router: its proxy gets no changes."
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakedgedown
      - alert: FirebreakNoTargets
        expr: absent(up{job="firebreak"})
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus knows no process of the fleet: no other alert can fire."
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreaknotargets
      - alert: FirebreakNodeRestarts
        expr: |-
          changes(process_start_time_seconds{job="firebreak"}[30m]) > 3
          or firebreak_recent_crashes >= 3
          or on (region, node) count by (region, node) (firebreak:troubles{kind="restarts"})
        labels: {severity: warning, kind: restarts}
        annotations:
          summary: "{{ $labels.node }} starts again and again."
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
          summary: "{{ $labels.node }} runs, and is not ready: firebreak status has the reason."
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
          summary: "Node {{ $labels.node }} lacks {{ $value }} changes that a peer has."
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreaknodebehind
      - alert: FirebreakMachinesContested
        expr: |-
          max by (region) (firebreak_region_contested_machines) > 0
          or max by (region) (last_over_time(firebreak_region_contested_machines[1d])) > 0 unless on (region) up{job="firebreak"} == 1
        for: 5m
        keep_firing_for: 5m
        labels: {severity: warning, kind: contested}
        annotations:
          summary: "{{ $value }} machines of {{ $labels.region }} run on several workers."
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakmachinescontested
      - alert: FirebreakMachinesInSeveralRegions
        expr: |-
          max(firebreak_router_contested_machines) > 0
          or max(last_over_time(firebreak_router_contested_machines[1d])) > 0 unless on () up{job="firebreak", role="router"} == 1
        for: 5m
        keep_firing_for: 5m
        labels: {severity: warning, kind: contested}
        annotations:
          summary: "{{ $value }} machines run in several regions under one id."
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakmachinesinseveralregions
      - alert: FirebreakWithdrawalsHeld
        expr: |-
          max by (region) (firebreak_report_held_withdrawals) > 0
          or max by (region) (last_over_time(firebreak_report_held_withdrawals[1d])) > 0 unless on (region) up{job="firebreak"} == 1
        for: 1m
        keep_firing_for: 5m
        labels: {severity: warning, kind: reports}
        annotations:
          summary: "The brake holds the withdrawal of {{ $value }} apps of {{ $labels.region }}."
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
          summary: "Node {{ $labels.node }} does not show {{ $value }} records that it has received."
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
          summary: "One call ended {{ $value }} machines of worker {{ $labels.node }}."
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakmachinesended
      # A certificate that its process renews in time may be as short as it likes.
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
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakcertificateends
      - alert: FirebreakRenewalOverdue
        expr: count by (region) (firebreak:troubles{cause="renewal-overdue", follows=~"|renewal"})
        keep_firing_for: 5m
        labels: {severity: warning, kind: renewal}
        annotations:
          summary: "Processes{{ with $labels.region }} in region {{ . }}{{ end }} cannot renew their certificates."
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakrenewaloverdue
      - alert: FirebreakDiskFull
        expr: firebreak:full_disks or on (region, node) count by (region, node) (firebreak:troubles{cause=~"disk-low|disk-unwritable"})
        for: 2m
        keep_firing_for: 5m
        labels: {severity: warning, kind: disk}
        annotations:
          summary: "The disk of {{ $labels.node }} is almost full, or takes no writes."
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakdiskfull
      - alert: FirebreakDiskSlow
        expr: firebreak:slow_disks or on (region, node) count by (region, node) (firebreak:troubles{kind="disk-slow"})
        for: 2m
        keep_firing_for: 5m
        labels: {severity: warning, kind: disk-slow}
        annotations:
          summary: "An fsync of {{ $labels.node }} takes two seconds or more."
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
          summary: "Node {{ $labels.node }} has made no checkpoint for ten minutes."
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakcheckpointsbehind
      - alert: FirebreakProxyNotUpdated
        expr: count by (kind, node) (firebreak:troubles{kind=~"template|xds"})
        for: 2m
        keep_firing_for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The proxy of edge {{ $labels.node }} routes by an old map ({{ $labels.kind }}): firebreak status has the reason."
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakproxynotupdated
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
          summary: "An app's changes wait, because the proxies that got them first do not answer: firebreak status names the app and the proxies."
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakchangesheld
      # It begins with a root trouble, and lasts while that is the effect of another one.
      - alert: FirebreakNeedsAttention
        expr: |-
          (
            max by (kind, region) (firebreak_router_troubles{kind!="node-missed"}) > 0
            or count by (kind, region) (firebreak:troubles) and on (kind, region) ALERTS{alertname="FirebreakNeedsAttention"}
          )
          unless on (kind, region) ALERTS{alertname!="FirebreakNeedsAttention", alertname=~"Firebreak.+", alertstate="firing"}
          unless on (kind, region) (firebreak_router_troubles{kind=~"region-(un.+|stale)"} and on (region) firebreak:open_regions)
          unless on (kind, region) (firebreak:troubles{cause="certificate-host"} and on (region, node) firebreak:unreachable_nodes)
        for: 15m
        keep_firing_for: 5m
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.region }} {{ $labels.kind }}: firebreak status tells more, and what ends it."
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakneedsattention
