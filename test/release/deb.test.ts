/** `make deb`: the package is installed, upgraded and removed in a temporary root directory. */
import { execFileSync, spawnSync } from 'node:child_process'
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { need } from '../needs.ts'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const BINARY = join(ROOT, 'dist/binary')
/** The programs that the package's scripts need. */
const PROGRAMS = ['sh', 'id', 'mkdir', 'chown', 'chmod', 'useradd']
const ACCOUNTS = { 'etc/passwd': 'root:x:0:0::/:/bin/sh\n', 'etc/group': 'root:x:0:\n', 'etc/login.defs': '' }
const canInstall = process.getuid?.() === 0 && existsSync('/usr/bin/dpkg')

function put(root: string, path: string): void {
  const to = join(root, path)
  mkdirSync(dirname(to), { recursive: true })
  copyFileSync(path, to)
}

/** Creates a system with just enough for dpkg to install a package. */
async function smallSystem(): Promise<string> {
  const root = await temporaryDirectory('root')
  onTestFinished(() => removeDirectory(root))
  for (const name of ['bin', 'sbin', 'lib', 'lib64']) {
    mkdirSync(join(root, 'usr', name), { recursive: true })
    symlinkSync(`usr/${name}`, join(root, name))
  }
  const files = PROGRAMS.map((name) =>
    execFileSync('/bin/sh', ['-c', `command -v ${name}`], { encoding: 'utf8' }).trim(),
  )
  for (const file of [...files, join(BINARY, 'debros')]) {
    const libraries = execFileSync('ldd', [file], { encoding: 'utf8' }).match(/\/\S+/g) ?? []
    for (const path of [...libraries, ...(files.includes(file) ? [file] : [])]) put(root, path)
  }
  for (const [path, text] of Object.entries(ACCOUNTS)) {
    mkdirSync(join(root, dirname(path)), { recursive: true })
    writeFileSync(join(root, path), text)
  }
  for (const path of ['var/lib/dpkg/info', 'var/lib/dpkg/updates', 'tmp', 'dev'])
    mkdirSync(join(root, path), { recursive: true })
  for (const path of ['status', 'available']) writeFileSync(join(root, 'var/lib/dpkg', path), '')
  return root
}

test('deb - installs, upgrades, and leaves data when it is removed', { timeout: 600_000 }, async () => {
  need(canInstall, 'root and dpkg')
  const name = readdirSync(BINARY).find((one) => one.endsWith('.deb'))
  if (name === undefined) throw new Error('"make deb" first')
  const file = join(BINARY, name)
  const root = await smallSystem()
  const inside = (...path: string[]) => join(root, 'opt/debros', ...path)
  const dpkg = (...args: readonly string[]) => {
    const options = [`--root=${root}`, '--force-depends', ...args]
    const { status, stdout, stderr } = spawnSync('dpkg', options, { encoding: 'utf8' })
    expect(status, stdout + stderr).toBe(0)
    return stdout
  }

  expect(dpkg('--install', file)).toContain('start it with: systemctl enable --now')
  const { uid, mode } = statSync(inside('data'))
  expect(readFileSync(join(root, 'etc/passwd'), 'utf8')).toMatch(new RegExp(`^debros:.:${uid}:`, 'm'))
  expect([uid > 0, mode & 0o777]).toEqual([true, 0o700])
  const version = execFileSync(inside('bin/debros'), ['version'], { env: {}, encoding: 'utf8' })
  expect(version).toMatch(/^debros \d/)

  writeFileSync(inside('data/kept'), 'data')
  writeFileSync(inside('configs/node.yaml'), 'settings')
  expect(dpkg('--install', file)).not.toContain('start it with')
  expect(readFileSync(inside('configs/node.yaml'), 'utf8')).toBe('settings')
  dpkg('--purge', 'debros')
  expect(readFileSync(inside('data/kept'), 'utf8')).toBe('data')
  expect([inside('bin'), join(root, 'usr/bin/debros')].filter((path) => existsSync(path))).toEqual([])
})
