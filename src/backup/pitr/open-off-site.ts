import type { Logger } from '../../base/index.ts'
import type { SocksProxy } from '../../base/proxy/index.ts'
import {
  type ClusterSecret,
  type Consensus,
  DEFAULT_TIMEOUT_MS,
  type FeatureLevel,
  type NodeStateMachine,
} from '../../cluster/index.ts'
import type { AutoBackupConfig } from '../scheduled/config.ts'
import { lockFor } from '../scheduled/full-backup.ts'
import { openOffSiteStore } from '../stores/open-store.ts'
import type { Archive } from './archive.ts'
import type { ArchiveAbout } from './frames.ts'
import { OffSiteWriter, type OffSiteWriterComponents } from './off-site-writer.ts'

interface OffSiteComponents {
  readonly archive: Archive | undefined
  readonly cluster: ArchiveAbout['cluster']
  readonly stateMachine: Pick<NodeStateMachine, 'raisedAt' | 'requests' | 'integrity'>
  readonly featureLevel: Pick<FeatureLevel, 'isServed'>
  readonly checkups: NonNullable<OffSiteWriterComponents['checkups']>
  readonly consensus: Consensus
  readonly clusterSecret: ClusterSecret
  readonly proxy: SocksProxy | undefined
  readonly logger: Logger
}

interface OffSiteInit {
  readonly autoBackup?: AutoBackupConfig | undefined
  readonly archiveKeepMs: number
  readonly keepClusterSecret: boolean
}

/**
 * Creates the off-site archive's writer. Undefined unless automatic backups include the archive, and there is a key to
 * encrypt it with.
 */
export function openOffSiteWriter(
  {
    archive,
    cluster,
    stateMachine,
    featureLevel,
    checkups,
    consensus,
    clusterSecret,
    proxy,
    logger,
  }: OffSiteComponents,
  { autoBackup, archiveKeepMs: keepMs, keepClusterSecret }: OffSiteInit,
  { selfId, stagingDirectory }: { readonly selfId: string; readonly stagingDirectory: string },
): OffSiteWriter | undefined {
  const { full = false, archive: isWanted = false, recipients = [], takeOver } = autoBackup ?? {}
  const canLock = keepClusterSecret || recipients.length > 0
  const source = keepMs === 0 ? cluster : archive
  if (source === undefined || autoBackup === undefined || !full || !isWanted || !canLock) return undefined
  return new OffSiteWriter(
    {
      archive: source,
      store: openOffSiteStore(autoBackup, { stagingDirectory, proxy }),
      isLeader: () => consensus.isLeader,
      isServed: () => featureLevel.isServed,
      confirmLead: (signal) => consensus.readIndex({ timeoutMs: DEFAULT_TIMEOUT_MS, signal }),
      raisedAt: () => stateMachine.raisedAt,
      hasData: () => stateMachine.requests.last > 0,
      diverged: () => stateMachine.integrity?.diverged ?? [],
      checkups,
      lock: () => lockFor(recipients, clusterSecret.value),
      logger: logger.child({ component: 'ARCHIVE' }),
    },
    { selfId, keepMs, takeOver },
  )
}
