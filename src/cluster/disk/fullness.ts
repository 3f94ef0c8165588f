import type { DiskSpace } from '../../api/index.ts'

/** Writes are rejected a little before they reach the reserve, because they are larger than the room that is left. */
export function countsAsFull({ availableBytes, reserveBytes }: DiskSpace): boolean {
  return availableBytes - reserveBytes < reserveBytes / 16
}
