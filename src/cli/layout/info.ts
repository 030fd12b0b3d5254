/**
 * Formats `info` as nodetool does, without the fields that do not apply and with murmur's own
 * fields at the end.
 */
import { formatBuild } from '../../reports/build-info.ts'
import type { InfoResponse } from '../../client/api/response-schemas.ts'
import { formatLoad } from './status.ts'

const BYTES_PER_MIB = 1024 * 1024

/** @param tokens the node's tokens, if they are to be listed */
export function formatInfo(info: InfoResponse, tokens?: readonly string[]): string[] {
  const { up, suspect, down } = info.members
  const heapLimit = formatMegabytes(info.heapLimit)
  const rows: readonly (readonly [string, string])[] = [
    ['ID', info.hostId],
    ['Gossip active', String(info.gossipActive)],
    // Clients use the API, which has just served this report.
    ['Native Transport active', 'true'],
    ['Load', formatLoad(info.load)],
    ['Generation No', String(info.generation)],
    ['Uptime (seconds)', String(Math.floor(info.uptime))],
    ['Heap Memory (MB)', `${formatMegabytes(info.heapUsed)} / ${heapLimit}`],
    ['Off Heap Memory (MB)', formatMegabytes(Math.max(0, info.rss - info.heapTotal))],
    ['Data Center', info.dc],
    ['Rack', info.rack],
    ...tokenRows(info.tokens, tokens),
    ['Name', info.name],
    ['Cluster', info.cluster],
    ['Address', info.address],
    ['Ring epoch', info.epoch === null ? '(no ring)' : String(info.epoch)],
    ['Ring digest', info.digest ?? '(no ring)'],
    ...(info.banned === null ? [] : [['Ring state', info.banned] as const]),
    ['Incarnation', String(info.incarnation)],
    [
      'Local health',
      info.health === 0 ? '0 (healthy)' : `${info.health} (degraded: timeouts are extended)`,
    ],
    ['Members', `${up} up, ${suspect} suspect, ${down} down`],
    ...settingRows(info),
    ['Process', String(info.pid)],
    ['Release', formatBuild(info.build)],
  ]
  return rows.map(([name, value]) => `${name.padEnd(23)}: ${value}`)
}

function tokenRows(count: number, tokens: readonly string[] | undefined): [string, string][] {
  const hint = `(invoke with -T/--tokens to see all ${count} tokens)`
  return (tokens ?? [hint]).map((token) => ['Token', token])
}

/** Lists only the protocol settings that the profile does not imply. --json has all of them. */
function settingRows({
  settings,
  changedSettings = [],
  overriddenSettings = {},
}: InfoResponse): [string, string][] {
  if (settings === undefined) return []
  const changed = changedSettings
    .filter((name) => name !== 'profile')
    .map((name) => `${name}=${String(settings[name])}`)
  const overridden = Object.entries(overriddenSettings).map(([name, own]): [string, string] => [
    'Cluster-wide',
    `${name}=${String(settings[name])}, in place of its own ${String(own)}`,
  ])
  return [
    ['Profile', String(settings['profile'])],
    [
      'Protocol settings',
      changed.length === 0 ? 'defaults' : `defaults, except ${changed.join(' ')}`,
    ],
    ...overridden,
  ]
}

function formatMegabytes(bytes: number): string {
  return (bytes / BYTES_PER_MIB).toFixed(2)
}
