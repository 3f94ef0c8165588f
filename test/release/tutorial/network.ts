/** A laptop and three hosts in network namespaces, with their own DNS and CA, and no route out. Needs root. */
import { type ChildProcess, execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import { endProcess, spawnTracked } from '../../processes/children.ts'

export const DOMAIN = 'example.org'
export const DEV_HOST = 'shop.localhost'
const LAPTOP = '10.0.0.100'
/** Under npm, the plain name is @vercel/nft's command. */
const NFT = '/usr/sbin/nft'

export interface Machine {
  readonly address: string
  /** The prefix of a command that runs there. */
  readonly enter: readonly string[]
  run(script: string): string
}

export async function startNetwork(directory: string) {
  const children: ChildProcess[] = []
  const file = (name: string, text: string) => writeFileSync(join(directory, name), text)
  file('resolv.conf', `nameserver ${LAPTOP}\n`)
  async function machine(address: string) {
    const setup = 'mount --bind resolv.conf /etc/resolv.conf; ip link set lo up; echo ready; exec cat'
    const holder = spawnTracked('unshare', ['--net', '--mount', 'sh', '-ec', setup], { cwd: directory })
    children.push(holder)
    const [said] = await Promise.race([once(holder.stdout!, 'data'), once(holder.stderr!, 'data')])
    expect(String(said)).toBe('ready\n')
    // nsenter resets the working directory, and --wd would keep the one of the outer mounts.
    const enter = ['sh', '-c', `exec nsenter -t ${holder.pid} -n -m env -C "$PWD" "$@"`, 'sh']
    const run = (script: string) =>
      execFileSync('sh', [...enter.slice(1), 'sh', '-ec', script], {
        cwd: directory,
        encoding: 'utf8',
        stdio: 'pipe',
      })
    return { address, enter, run, pid: holder.pid }
  }
  const laptop = await machine(LAPTOP)
  const hosts = await Promise.all([1, 2, 3].map((n) => machine(`10.0.0.${n}`)))
  laptop.run(`ip link add lan type bridge; ip addr add ${LAPTOP}/24 dev lan; ip link set lan up`)
  for (const [i, { pid, address, run }] of hosts.entries()) {
    laptop.run(
      `ip link add host${i} type veth peer name eth0 netns ${pid}; ip link set host${i} master lan up`,
    )
    run(`ip addr add ${address}/24 dev eth0; ip link set eth0 up`)
  }

  const serve = (command: string) =>
    children.push(
      spawnTracked('sh', [...laptop.enter.slice(1), 'sh', '-c', `exec ${command}`], {
        cwd: directory,
        stdio: 'ignore',
      }),
    )
  const curl = (args: string) =>
    laptop.run(`curl -fsS --noproxy '*' --retry 30 --retry-delay 1 --retry-connrefused ${args}`)
  laptop.run(
    `openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=pebble -addext subjectAltName=IP:${LAPTOP} -keyout pebble.key -out pebble.pem`,
  )
  const pebble = {
    listenAddress: `${LAPTOP}:444`,
    managementListenAddress: `${LAPTOP}:445`,
    certificate: 'pebble.pem',
    privateKey: 'pebble.key',
    httpPort: 80,
    tlsPort: 443,
  }
  file('pebble.json', JSON.stringify({ pebble }))
  serve(`pebble-challtestsrv -dns01 ${LAPTOP}:53 -defaultIPv4= -defaultIPv6= -http01= -https01= -tlsalpn01=`)
  serve(
    `env -i PEBBLE_VA_NOSLEEP=1 "$(command -v pebble)" -config pebble.json -dnsserver ${LAPTOP}:53 > pebble.log`,
  )
  curl(`--cacert pebble.pem https://${LAPTOP}:445/roots/0 -o root.pem`)
  laptop.run('cat pebble.pem root.pem > trusted.pem')
  for (const host of [DOMAIN, `console.${DOMAIN}`])
    curl(
      `-d '${JSON.stringify({ host, addresses: hosts.map(({ address }) => address) })}' ${LAPTOP}:8055/add-a`,
    )

  // Added in advance, because Chromium aborts its requests when it sees a new address.
  const spare = Array.from({ length: 30 }, (_, i) => `10.0.0.${101 + i}`)
  laptop.run(spare.map((address) => `ip addr add ${address}/24 dev lan`).join(';'))

  return {
    laptop,
    hosts,
    env: {
      DEBROS_ACME_DIRECTORY: `https://${LAPTOP}:444/dir`,
      NODE_EXTRA_CA_CERTS: join(directory, 'trusted.pem'),
    },
    /** The domain keeps all three addresses. */
    resolveFirst(first: number) {
      const addresses = hosts.map((_, i) => hosts[(first + i) % hosts.length]!.address)
      for (const call of ['clear-a', 'add-a'])
        curl(`-d '${JSON.stringify({ host: DOMAIN, addresses })}' ${LAPTOP}:8055/${call}`)
    },
    /** Sign-in attempts are limited per address. */
    changeClientAddress: () => laptop.run(`ip route replace 10.0.0.0/29 dev lan src ${spare.shift()}`),
    stop: () => Promise.all(children.map((child) => endProcess(child, 'SIGKILL'))),
  }
}

/** Returns how to undo it. ARP still works, so senders get no error, as behind a router. */
export function cutOff(host: Machine): () => void {
  host.run(`${NFT} 'table inet cut {
    chain in { type filter hook input priority 0; iifname eth0 drop; }
    chain out { type filter hook output priority 0; oifname eth0 drop; }
  }'`)
  return () => host.run(`${NFT} delete table inet cut`)
}
