/**
 * The lab's network: one namespace per datacenter, with delayed links between them. The controlling
 * process reaches every datacenter without delay, and its traffic crosses no link.
 */
import { execFileSync, spawnSync } from 'node:child_process'
import { join } from 'node:path'

const ROUND_TRIP_MS = 100
const MAX_HOSTS_PER_DATACENTER = 10
const DELAY_LINK_SCRIPT = join(import.meta.dirname, 'delay-link.sh')

/** Exits with code 2 and an explanation if root or a package is missing. */
export function checkPrerequisites(): void {
  if (spawnSync('sh', [DELAY_LINK_SCRIPT, 'check'], { stdio: 'inherit' }).status !== 0)
    process.exit(2)
}

export function getNamespace(datacenter: number): string {
  return `dc${datacenter}`
}

export function getHostAddress(datacenter: number, host: number): string {
  return `10.77.${datacenter}.${host}`
}

/**
 * Creates datacenters 1 to `count`. The caller must have been started by `runIsolated`.
 * @param roundTripsMs one for each datacenter. The round trip between two is the mean of theirs
 */
export function createNetwork(count: number, roundTripsMs: readonly number[] = []): void {
  if (process.pid !== 1) throw new Error('the lab must run in its own namespaces')
  execFileSync('mount', ['-t', 'tmpfs', 'lab', '/run'])
  // Otherwise the bridges of the other datacenters would answer ARP requests too, over the links.
  execFileSync('sh', ['-c', 'echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore'])
  runIp(['link set lo up', 'link add core up type bridge'])
  const datacenters = listFromOne(count)
  for (const datacenter of datacenters)
    createDatacenter(datacenter, datacenters, roundTripsMs[datacenter - 1] ?? ROUND_TRIP_MS)
}

function createDatacenter(datacenter: number, all: readonly number[], roundTripMs: number): void {
  const namespace = getNamespace(datacenter)
  const getMac = (owner: number): string => `02:00:00:00:77:0${owner}`
  const listAddresses = (owner: number): string[] =>
    listFromOne(MAX_HOSTS_PER_DATACENTER).map((host) => getHostAddress(owner, host))
  execFileSync('sh', [DELAY_LINK_SCRIPT, String(datacenter), String(roundTripMs)])
  runIp([
    `netns add ${namespace}`,
    `link add ${namespace} up master edge${datacenter} type veth peer name uplink netns ${namespace}`,
    `address add ${getHostAddress(datacenter, 254)}/24 dev edge${datacenter}`,
  ])
  // With static neighbours, a cut link is silent. A failed ARP request would report an error.
  const neighbours = all
    .filter((other) => other !== datacenter)
    .flatMap((other) =>
      listAddresses(other).map((ip) => `neigh add ${ip} lladdr ${getMac(other)} dev uplink`),
    )
  runIp(
    [
      'link set lo up',
      `link set uplink address ${getMac(datacenter)} up`,
      ...listAddresses(datacenter).map((ip) => `address add ${ip}/16 dev uplink`),
      ...neighbours,
    ],
    namespace,
  )
}

/** Silently drops all packets between a datacenter and the others. */
export function cutLink(datacenter: number): void {
  runIp([`link set far${datacenter} nomaster`])
}

export function restoreLink(datacenter: number): void {
  runIp([`link set far${datacenter} master core`])
}

function runIp(commands: readonly string[], namespace?: string): void {
  const target = namespace === undefined ? [] : ['-netns', namespace]
  execFileSync('ip', [...target, '-batch', '-'], { input: commands.join('\n') })
}

function listFromOne(count: number): number[] {
  return Array.from({ length: count }, (_, index) => index + 1)
}
