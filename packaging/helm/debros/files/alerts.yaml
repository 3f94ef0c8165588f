# Prometheus rules for one cluster, scraped as the job "debros". The chart substitutes its own job and namespace.
groups:
  - name: debros
    rules:
      - alert: DebrosDown
        expr: sum by (job, namespace) (up{job="debros"}) == 0 or absent(up{job="debros"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No node can be scraped
      - alert: DebrosNodeDown
        expr: up{job="debros"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A node cannot be scraped
      - alert: DebrosNoLeader
        expr: sum by (job, namespace) (debros_raft_leader{job="debros"}) < 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: There is no leader, so writes fail
      - alert: DebrosMemberDisconnected
        expr: debros_cluster_members_connected{job="debros"} < debros_cluster_members{job="debros"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A member is down or partitioned
      - alert: DebrosDiskLow
        expr: debros_disk_available_bytes{job="debros"} < 2 * debros_disk_reserve_bytes{job="debros"}
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Free disk space is below twice the reserve
      - alert: DebrosDiverged
        expr: debros_integrity_diverged{job="debros"} > 0
        labels: {severity: critical}
        annotations:
          summary: A node's data differs
      - alert: DebrosBackupFailing
        expr: debros_backup_failing{job="debros"} > 0 or debros_backup_overdue_seconds{job="debros"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Automatic backups fail or are late
      - alert: DebrosOffSiteBehind
        expr: debros_archive_off_site_failing{job="debros"} > 0 or debros_archive_off_site_behind_seconds{job="debros"} > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Recent writes are not off-site
      - alert: DebrosArchiveBehind
        expr: debros_archive_behind_seconds{job="debros"} > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Recent writes have no restore points
      - alert: DebrosCertificateExpiring
        expr: debros_certificate_end_timestamp_seconds{job="debros"} - time() < 14 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A certificate expires within two weeks
      - alert: DebrosApplyBehind
        expr: debros_raft_commit_index{job="debros"} - debros_raft_applied_index{job="debros"} > 10000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A node cannot keep up
      - alert: DebrosRequestsFailing
        expr: rate(debros_http_requests_total{job="debros",status=~"5.."}[5m]) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Requests fail
      - alert: DebrosPasswordGuessing
        expr: rate(debros_events_total{job="debros",group="http",name="auth_throttled"}[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: Someone is guessing passwords
