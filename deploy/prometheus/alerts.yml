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
      # Routers that hear no global node: what they say of regions is old.
      - record: firebreak:deaf_routers
        expr: firebreak:directory_age_seconds > 15 or firebreak:directory_age_seconds < 0
      - record: firebreak:open_regions
        expr: min by (region) (firebreak:region_covered unless on (instance) firebreak:deaf_routers) == 0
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
          up{job="firebreak"} == 0
          unless on (role) (sum by (role) (up{job="firebreak", role="global"}) == 0 and on () firebreak:deaf_routers)
          unless on (region) firebreak:open_regions
        for: 2m
        labels: {severity: warning, kind: node-silent}
        annotations:
          summary: "{{ $labels.role }} node {{ $labels.node }} does not answer."
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreaknodedown
      - alert: FirebreakNoTargets
        expr: absent(up{job="firebreak"})
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus knows no process of the fleet: no other alert can fire."
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreaknotargets
      - alert: FirebreakNodeRestarts
        expr: changes(process_start_time_seconds{job="firebreak"}[30m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.role }} node {{ $labels.node }} has started {{ $value }} times in half an hour."
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreaknoderestarts
      - alert: FirebreakNodeCannotSpeakForItsRegion
        expr: |-
          (
            firebreak_region_fit
            or last_over_time(firebreak_region_fit[1d]) and on (instance) up{job="firebreak"} == 0
          ) == 0
          unless on (region) firebreak:open_regions
        for: 5m
        keep_firing_for: 5m
        labels: {severity: warning, kind: node-unready}
        annotations:
          summary: "Node {{ $labels.region }}/{{ $labels.node }} is not fit: routers leave it out."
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
      - alert: FirebreakCertificateEnds
        expr: |-
          (
            firebreak_certificate_not_after_seconds
            or last_over_time(firebreak_certificate_not_after_seconds[15d:5m]) and on (instance) up{job="firebreak"} == 0
          ) - time() < 7 * 86400
        labels: {severity: warning, kind: certificate}
        annotations:
          summary: "The certificate of {{ $labels.node }} {{ if lt $value 0.0 }}has ended{{ else }}ends in {{ $value | humanizeDuration }}{{ end }}."
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakcertificateends
      - alert: FirebreakDiskFull
        expr: |-
          firebreak_region_disk_free_bytes < 2 * firebreak_region_database_bytes
          or last_over_time(firebreak_region_disk_free_bytes[1d]) < 2 * last_over_time(firebreak_region_database_bytes[1d])
            and on (instance) up{job="firebreak"} == 0
        for: 10m
        keep_firing_for: 5m
        labels: {severity: warning, kind: disk}
        annotations:
          summary: "The disk of {{ $labels.node }} has {{ $value | humanize1024 }}B left."
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakdiskfull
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
        expr: |-
          (
            max by (kind) (firebreak_router_troubles{kind=~"template|xds"})
            or max by (kind) (last_over_time(firebreak_router_troubles{kind=~"template|xds"}[1d])) unless on () up{job="firebreak", role="router"} == 1
          ) > 0
        for: 2m
        keep_firing_for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A proxy routes by an old map ({{ $labels.kind }}): firebreak status names its edge and the reason."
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
      - alert: FirebreakNeedsAttention
        expr: |-
          (
            max by (kind, region) (firebreak_router_troubles{kind!~"region-un.+"})
            or max by (kind, region) (last_over_time(firebreak_router_troubles{kind!~"region-un.+"}[1d])) unless on () up{job="firebreak", role="router"} == 1
          ) > 0
          unless on (kind, region) ALERTS{alertname!="FirebreakNeedsAttention", alertname=~"Firebreak.+", alertstate="firing"}
        for: 15m
        keep_firing_for: 5m
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.region }} {{ $labels.kind }}: firebreak status tells more, and what ends it."
          runbook_url: https://github.com/firebreak-dev/firebreak/blob/main/docs/guides/alerts.md#firebreakneedsattention
