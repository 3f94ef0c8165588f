/** Holds the cluster of test/cluster/shared.ts. Separate, so that workers can stop it without importing the product. */
import { readFileSync } from 'node:fs'
import type { TestCluster } from '../src/testing/index.ts'

export const kept: { cluster?: TestCluster } = {}

export const sharesCluster = (path: string): boolean => readFileSync(path, 'utf8').includes('sharedCluster(')
