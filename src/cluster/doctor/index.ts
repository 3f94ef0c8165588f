export { backupNotes } from './backup-notes.ts'
export { diagnose, type Finding, leftOutOfBackups } from './diagnose.ts'
export { toleranceOf } from './tolerance.ts'
export { unknowns } from './unknowns.ts'
