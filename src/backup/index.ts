export { declareDownloaderCounters, restoreOnce } from './first-start/auto-restore.ts'
export { ClusterBackups } from './full/cluster-backups.ts'
export { checkDatabaseFile } from './full/plan.ts'
export { Archive, type ArchiveInit } from './pitr/archive.ts'
export { readArchiveFile } from './pitr/archive-file.ts'
export { NodeArchiveService } from './pitr/archive-service.ts'
export { ArchiveStore } from './pitr/archive-store.ts'
export { archivedMachine, archiveStored, fullState } from './pitr/archived-machine.ts'
export { ARCHIVE_VERSION } from './pitr/frames.ts'
export { openLocalArchive } from './pitr/local-archive.ts'
export { type OffSiteArchive, openOffSiteArchive } from './pitr/off-site-archive.ts'
export { OffSiteWriter } from './pitr/off-site-writer.ts'
export { openOffSiteWriter, readOffSiteEnd } from './pitr/open-off-site.ts'
export { Replay, replayGuard } from './pitr/replay.ts'
export { type TableChange, TableWatch } from './pitr/table-watch.ts'
export { tryOffSite } from './pitr/try-off-site.ts'
export { AutoBackup, declareUploaderCounters, type Owners } from './scheduled/auto-backup.ts'
export {
  type AutoBackupConfig,
  type AutoRestoreConfig,
  createAutoBackupConfig,
  createAutoRestoreConfig,
  readAutoBackupConfig,
  readAutoRestoreConfig,
} from './scheduled/config.ts'
export { FULL_BACKUP_SUFFIX, FULL_METADATA_NAME, fullBackup, lockFor } from './scheduled/full-backup.ts'
export { LeftoverWatch } from './scheduled/leftover-watch.ts'
export { uploadFullBackup } from './scheduled/upload-now.ts'
export { type GcsConfig, type S3Config, type StorageConfig, withSuffix } from './stores/config.ts'
export type { ObjectStore } from './stores/object-store.ts'
export { openFolder, openStore } from './stores/open-store.ts'
