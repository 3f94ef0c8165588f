/** `debros cluster up`: sets up machines over SSH. `up.ts` has the flow, and `plan.ts` the decisions. */
export { ClusterFile } from './cluster-file.ts'
export { Executables } from './executables.ts'
export { Fleet } from './fleet.ts'
export { openTunnel } from './open-tunnel.ts'
export { SavedSecrets } from './saved-secrets.ts'
export { sshArguments, sshHostOf } from './ssh.ts'
export { Up } from './up.ts'
