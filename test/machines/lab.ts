/**
 * A laptop and some machines on a network of their own. Each machine has its own network, processes, /etc, /opt and /run,
 * a real sshd, and a stand-in for systemctl. Nothing can leave that network.
 */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { copyFileSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import { need } from '../needs.ts'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'
import { needOwnNetwork, startHost } from '../processes/two-hosts.ts'

export const ROOT = join(import.meta.dirname, '../..')
export const BINARY = join(ROOT, 'dist/binary/debros')
export const DOMAIN = 'shop.test'

const PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'

/** Runs in a new mount namespace. `$1` is the machine's disk. */
const BOOT = `
for folder in etc opt usr/local/sbin usr/local/bin var/tmp; do mount --bind "$1/$folder" "/$folder"; done
mount -t tmpfs -o mode=755 tmpfs /run
mkdir -p /run/sshd /run/systemd/system
shift; exec "$@"`

/** An image as a provider hands it out: root and "admin" accept the key, and the app's certificate is there. */
const IMAGE = `
cd "$1"; mkdir -p opt usr/local/sbin usr/local/bin var/tmp; chmod 1777 var/tmp
cp -a /etc etc; rm -f etc/ssh/ssh_host_* etc/systemd/system/debros*; : > etc/resolv.conf
sed -i '/^debros:/d; /^admin:/d' etc/passwd etc/group etc/shadow etc/gshadow
sed -i 's/^root:[^:]*/root:*/' etc/shadow
echo 'admin:*:4242:4242::/:/bin/sh' >> etc/passwd; echo 'admin:x:4242:' >> etc/group; echo 'admin:*:20000:0:99999:7:::' >> etc/shadow
printf 'Defaults !fqdn\\nadmin ALL=(ALL) NOPASSWD: ALL\\n' > etc/sudoers.d/admin; chmod 440 etc/sudoers.d/admin
echo "127.0.0.1 localhost $(hostname)" > etc/hosts
ssh-keygen -q -t ed25519 -N '' -f etc/ssh/host_key
install -m 644 "$2/key.pub" etc/ssh/authorized_keys
printf 'HostKey /etc/ssh/host_key\\nAuthorizedKeysFile /etc/ssh/authorized_keys\\nUsePAM no\\nStrictModes no\\n' > etc/ssh/sshd_config
install -m 644 "$2/tls.crt" "$2/tls.key" etc/
printf 'TMPDIR=/var/tmp\\nGATEWAY_TLS_CERT_FILE=/etc/tls.crt\\nGATEWAY_TLS_KEY_FILE=/etc/tls.key\\n' > etc/machine.env
printf '#!/bin/sh\\ntail -n 15 /var/tmp/journal\\n' > usr/local/sbin/journalctl; chmod 755 usr/local/sbin/journalctl`

/** Writes the laptop's SSH key and the app's certificate into this folder. */
export function writeKeys(directory: string): void {
  const run = (program, args) => execFileSync(program, args, { cwd: directory, stdio: 'ignore' })
  run('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', 'key'])
  const subject = `-subj /CN=${DOMAIN} -addext subjectAltName=DNS:${DOMAIN}`
  run(
    'openssl',
    `req -x509 -newkey rsa:2048 -nodes -days 2 -keyout tls.key -out tls.crt ${subject}`.split(' '),
  )
}

export type Lab = Awaited<ReturnType<typeof startLab>>

/** `borrowed`: loopback ports of the test that every machine has on its own loopback. */
export async function startLab(count: number, borrowed: readonly number[] = []) {
  needOwnNetwork()
  need(['/usr/sbin/sshd', '/usr/bin/sudo'].every(existsSync), 'the packages openssh-server and sudo')
  const directory = await temporaryDirectory('lab')
  onTestFinished(() => removeDirectory(directory))
  const project = join(directory, 'project')
  const [knownHosts, hostsFile] = [join(directory, 'known_hosts'), join(directory, 'hosts')]
  mkdirSync(project)
  mkdirSync(join(directory, 'bin'))
  writeKeys(directory)
  const addresses = Array.from({ length: count }, (_, i) => `10.79.0.${i + 1}`)
  writeFileSync(
    hostsFile,
    `127.0.0.1 localhost\n${addresses.map((address) => `${address} ${DOMAIN}\n`).join('')}`,
  )
  writeFileSync(
    join(directory, 'ssh_config'),
    `IdentityFile ${directory}/key\nUserKnownHostsFile ${knownHosts}\n`,
  )
  writeFileSync(
    join(directory, 'bin/ssh'),
    `#!/bin/sh\nexec /usr/bin/ssh -F ${directory}/ssh_config "$@"\n`,
    { mode: 0o755 },
  )

  const laptop = await startHost([
    'unshare',
    '--mount',
    'sh',
    '-ec',
    'mount --bind "$0" /etc/hosts; exec "$@"',
    hostsFile,
  ])
  for (const command of ['link add lan type bridge', 'addr add 10.79.0.100/24 dev lan', 'link set lan up'])
    laptop.ip(command)
  let links = 0

  const machines = addresses.map((address, i) => {
    const disk = join(directory, `machine${i + 1}`)
    let host: Awaited<ReturnType<typeof startHost>> | undefined
    let link = ''
    const machine = {
      address,
      ssh: `root@${address}`,
      path: (path: string) => join(disk, path),
      read: (path: string) => (existsSync(join(disk, path)) ? readFileSync(join(disk, path), 'utf8') : ''),
      /** Runs a script as root. */
      sh(script: string): string {
        const enter = [
          '--target',
          `${host?.pid}`,
          '--net',
          '--mount',
          `--pid=/proc/${host?.pid}/ns/pid_for_children`,
        ]
        return execFileSync('nsenter', [...enter, 'sh', '-ec', script], { env: { PATH }, encoding: 'utf8' })
      },
      async powerOn(): Promise<void> {
        const isolated = ['unshare', '--mount', '--pid', '--kill-child', '--mount-proc']
        host = await startHost([...isolated, 'sh', '-ec', BOOT, 'sh', disk])
        link = `port${++links}`
        // The same hardware address as before, or the others would take a while to find it.
        laptop.ip(
          `link add ${link} type veth peer name eth0 address 02:00:00:00:00:0${i + 1} netns ${host.pid}`,
        )
        laptop.ip(`link set ${link} master lan up`)
        host.ip(`addr add ${address}/24 dev eth0`)
        host.ip('link set eth0 up')
        for (const port of borrowed) host.borrow(port)
        machine.sh('/usr/sbin/sshd; systemctl boot')
      },
      async powerOff(): Promise<void> {
        if (host !== undefined) laptop.ip(`link del ${link}`)
        await host?.end()
        host = undefined
      },
      /** Replaces the machine with an empty one at the same address, which has a new host key. */
      async rebuild({ isTrusted = true } = {}): Promise<void> {
        await machine.powerOff()
        rmSync(disk, { recursive: true, force: true })
        mkdirSync(disk)
        execFileSync('sh', ['-ec', IMAGE, 'sh', disk, directory])
        copyFileSync(join(import.meta.dirname, 'systemctl'), machine.path('usr/local/sbin/systemctl'))
        if (isTrusted) machine.trust()
        await machine.powerOn()
      },
      trust(): void {
        const others = existsSync(knownHosts) ? readFileSync(knownHosts, 'utf8').split('\n') : []
        const kept = others.filter((line) => line && !line.startsWith(`${address} `))
        writeFileSync(knownHosts, [...kept, `${address} ${machine.read('etc/ssh/host_key.pub')}`].join('\n'))
      },
      listeners: () => host?.listeners(),
    }
    return machine
  })
  for (const machine of machines) await machine.rebuild()

  /** Starts the checkout's `debros` in the project's folder on the laptop. */
  function start(args: readonly string[], env = {}) {
    const command = [
      'sh',
      '-c',
      'cd "$0" && exec "$@"',
      project,
      process.execPath,
      join(ROOT, 'dist/cli/main.js'),
      ...args,
    ]
    const own = { PATH: `${directory}/bin:${PATH}`, NODE_EXTRA_CA_CERTS: join(directory, 'tls.crt') }
    const child = laptop.spawn(command, { env: { ...own, ...env }, stdio: ['pipe', 'pipe', 'pipe'] }, [
      '--mount',
    ])
    const run = { child, output: '', done: undefined }
    for (const stream of [child.stdout, child.stderr])
      stream.setEncoding('utf8').on('data', (text) => (run.output += text))
    run.done = once(child, 'close').then(([code]) => `exit ${code}\n${run.output}`)
    return run
  }

  return {
    machines,
    laptop,
    project,
    directory,
    start,
    /** Resolves with `exit CODE`, and then all output. */
    debros(args: string | readonly string[], env = {}, input = ''): Promise<string> {
      const { child, done } = start(typeof args === 'string' ? args.split(' ') : args, env)
      child.stdin.end(input)
      return done
    },
  }
}
