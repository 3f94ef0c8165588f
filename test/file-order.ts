import { BaseSequencer, type TestSpecification } from 'vitest/node'
import { sharesCluster } from './kept-cluster.ts'

/**
 * Files that share a cluster run consecutively, because a worker stops it before any other file. They come last: they
 * are short, and so leave no worker idle at the end. Samples, conformance tests and stored data come first, for the opposite reason.
 */
function rank({ moduleId }: TestSpecification): number {
  if (/\/test\/(samples\/|conformance\/|cluster\/released-stored)/.test(moduleId)) return 0
  return sharesCluster(moduleId) ? 2 : 1
}

export class FileOrder extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const ranks = new Map(files.map((file) => [file, rank(file)]))
    // A worker is only reused within a project.
    const projects = Map.groupBy(await super.sort(files), ({ project }) => project)
    return [...projects.values()].flatMap((some) => some.sort((a, b) => ranks.get(a) - ranks.get(b)))
  }
}
