/** Checks what usually goes wrong on a new machine, before anything is installed. */
import { lookup } from 'node:dns/promises'
import { parseAppSite } from '../../node/config/index.ts'
import type { Host } from './cluster-file.ts'
import { HOME, PORTS } from './layout.ts'
import { fieldsIn, type Machine, type MachineFacts } from './machine.ts'

/** A machine that is sold with 512 MB reports a little less. */
const MEMORY_MB_MIN = 440
const DISK_MB_MIN = 1_000
const GLIBC_MIN = [2, 28] as const
const CLOCK_SECONDS_MAX = 30

const FACTS = `
echo "time=$(date +%s)"
echo "system=$(uname -s)"
echo "glibc=$(getconf GNU_LIBC_VERSION 2>/dev/null | cut -d' ' -f2)"
echo "memoryKb=$(awk '/^MemTotal/ { print $2 }' /proc/meminfo)"
place=${HOME}/data; while [ ! -d $place ]; do place=$(dirname $place); done
echo "diskKb=$(df -Pk $place | awk 'NR == 2 { print $4 }')"
echo "sse=$(grep -cw sse4_1 /proc/cpuinfo)"
echo "ports=$(cat /proc/net/tcp /proc/net/tcp6 2>/dev/null | awk '$4 == "0A" { sub(/.*:/, "", $2); printf "%s ", $2 }')"
echo "missing=$(for tool in systemctl runuser useradd; do command -v $tool >/dev/null || printf '%s ' $tool; done
  [ -d /run/systemd/system ] || printf 'systemd '; ldconfig -p | grep -qF libstdc++.so.6 || printf libstdc++)"`

/** Nothing may listen yet, so a refused connection counts. A firewall usually drops packets, or reports no route. */
const UNREACHED = `
port=$1; shift
for address; do (
  said=$(LC_ALL=C timeout 4 bash -c 'exec 3<>"/dev/tcp/$0/$1"' "$address" "$port" 2>&1) && exit
  case $said in *refused*) ;; *) echo "$address" ;; esac
) & done; wait`

/** The reasons why the machine cannot run a node. */
export async function obstaclesOf(
  { ssh, host }: Machine,
  { arch, record }: MachineFacts,
  hasApps: boolean,
): Promise<string[]> {
  const found = fieldsIn(await ssh.run('check the machine', FACTS))
  const clockSeconds = Math.abs(Number(found.time) - Date.now() / 1000)
  const [major = 0, minor = 0] = found.glibc?.split('.').map(Number) ?? []
  const listening = found.ports?.split(' ').map((hex) => Number.parseInt(hex, 16)) ?? []
  const wanted = [PORTS.peers, PORTS.clients, PORTS.api, ...(hasApps ? PORTS.web : [])]
  // After an interrupted run, the listener may be our own node.
  const busy = record === undefined ? wanted.filter((port) => listening.includes(port)) : []
  const obstacles = [
    (found.system !== 'Linux' || !['x86_64', 'aarch64'].includes(arch)) &&
      `it is ${found.system} on ${arch}, but debros needs Linux on x86_64 or aarch64`,
    arch === 'x86_64' &&
      found.sse === '0' &&
      'its CPU lacks SSE4.1; give the virtual machine the CPU type "host"',
    (major - GLIBC_MIN[0] || minor - GLIBC_MIN[1]) < 0 &&
      `it has ${found.glibc ? `glibc ${found.glibc}` : 'no glibc'}, but debros needs ${GLIBC_MIN.join('.')}, as in Debian 10`,
    found.missing?.trim() && `it lacks ${found.missing.trim().replaceAll(' ', ', ')}`,
    Number(found.memoryKb) < MEMORY_MB_MIN * 1024 && 'it has less than 512 MB of memory',
    Number(found.diskKb) < DISK_MB_MIN * 1024 && `it has less than 1 GB free for ${HOME}`,
    clockSeconds > CLOCK_SECONDS_MAX &&
      `its clock differs from this computer's by ${Math.round(clockSeconds)} s; turn on NTP on both`,
    busy.length > 0 && `another program listens on port ${busy.join(', ')}; stop it`,
  ]
  return obstacles.flatMap((obstacle) => (obstacle ? `${host.name}: ${obstacle}` : []))
}

/** The links from this machine to the others that do not work. */
export async function brokenLinks({ ssh, host }: Machine, others: readonly Host[]): Promise<string[]> {
  const args = [String(PORTS.peers), ...others.map(({ address }) => address)]
  const unreached = (
    await ssh.run('try the other machines', `command -v bash >/dev/null || exit 0${UNREACHED}`, { args })
  ).split('\n')
  return others
    .filter(({ address }) => unreached.includes(address))
    .map(
      ({ name, address }) =>
        `${host.name} cannot reach ${name} at ${address}. Open TCP port ${PORTS.peers} between them, or set its "address"`,
    )
}

/** Only a warning, because a proxy may be in front, or the records may not have spread yet. */
export async function dnsWarnings(apps: readonly string[], hostNames: readonly string[]): Promise<string[]> {
  const addressesOf = async (name: string): Promise<string[]> =>
    (await lookup(name, { all: true }).catch(() => [])).map(({ address }) => address)
  const ours = (await Promise.all(hostNames.map(addressesOf))).flat()
  const warnings = apps.map(async (app) => {
    const { hostname } = new URL(parseAppSite(app)?.url ?? '')
    const found = await addressesOf(hostname)
    if (found.length > 0 && found.every((address) => ours.includes(address))) return []
    const now = found.length === 0 ? 'has no address' : `points to ${found.join(', ')}`
    return `${hostname} ${now}. For HTTPS and deployments, give it one address record for each machine.`
  })
  return (await Promise.all(warnings)).flat()
}
