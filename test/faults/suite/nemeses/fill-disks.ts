/** Another program fills the disks into their reserves, and frees them again. No node may stop. */
import { execFileSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { diskSpaceOf } from '../../../../src/base/system/index.ts'
import { makeDisk } from '../disk.ts'
import { HOSTS } from '../isolation.ts'
import { homeOf } from '../node.ts'
import { FALLOCATE, LOOP, MKFS, MOUNT, pathOf } from '../tools.ts'
import { drawVictims, hold, type Nemesis, withVictims } from './nemesis.ts'

/** The share of the reserve that stays free. Under a half, writes are rejected before they reach the log. */
const LEFT = [0.3, 0.9]

export const fillDisks: Nemesis = {
  name: 'fill-disks',
  what: "the leader's disk, or all, have only reserved space left",
  needs: [...HOSTS, LOOP, MKFS, MOUNT, FALLOCATE],
  prepare(host, directory) {
    makeDisk(homeOf(host, directory))
    return {}
  },
  async strike(attack) {
    const drawn = await drawVictims(attack, ['leader', 'all', 'all'])
    await withVictims(attack, 'fill-disks', 'with a full disk', drawn, async (victims) => {
      const homes = victims.map(({ host }) => homeOf(host, attack.directory))
      const left = attack.prng.pick(LEFT)
      for (const home of homes) {
        const { availableBytes, reserveBytes } = await diskSpaceOf(home)
        const bytes = Math.floor(availableBytes - left * reserveBytes)
        execFileSync(pathOf(FALLOCATE), ['--length', String(bytes), join(home, 'filler')])
      }
      await hold(attack, 2_000, 4_000)
      for (const home of homes) rmSync(join(home, 'filler'))
    })
  },
}
