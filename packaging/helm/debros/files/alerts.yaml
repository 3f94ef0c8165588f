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
      - alert: DebrosAppDown
        expr: >-
          debros_app_state{job="debros",state="down"} > 0
          unless on (job, namespace, instance, app) debros_app_awaiting_first_deployment{job="debros"} > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: An app is down on a node
      - alert: DebrosAppDegraded
        expr: >-
          debros_app_problems{job="debros",kind=~"quorum|secret|deployment|process"} > 0
          unless on (job, namespace, instance, app) debros_app_awaiting_first_deployment{job="debros"} > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: An app has a lasting problem with its quorum, secret, deployment or process
      - alert: DebrosAppErrors
        expr: >-
          sum by (job, namespace, app) (rate(debros_app_requests_total{job="debros",status=~"5.."}[5m]))
          > 0.05 * sum by (job, namespace, app) (rate(debros_app_requests_total{job="debros"}[5m]))
          unless on (job, namespace, app) debros_app_awaiting_first_deployment{job="debros"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: More than 5% of an app's requests fail
      - alert: DebrosAppScheduleFailing
        expr: max by (job, namespace, app) (debros_app_problems{job="debros",kind="schedule"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: An app's schedule fails
      - alert: DebrosAppCertificateFailing
        expr: max by (job, namespace, app) (debros_app_problems{job="debros",kind="certificate"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: An app's certificate cannot be obtained or renewed
      # Only a day, because a healthy six-day certificate is renewed with two days left.
      - alert: DebrosAppCertificateExpiring
        expr: min by (job, namespace, app, host) (debros_app_host_certificate_expiry_timestamp_seconds{job="debros"}) - time() < 86400
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: An app's certificate expires within a day
