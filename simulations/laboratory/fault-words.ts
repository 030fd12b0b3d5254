/** Describes the faults of a scenario in English, for `--dry-run`. */
import { assertNever } from '../../src/base/assert.js'
import { formatList } from '../../src/base/format-list.js'
import type { Fault } from '../fault.js'
import type { Delay } from '../delay.js'
import type { Override } from '../links.js'
import { spanOf } from '../scenario.js'

/** For example `n2 and n3 crash`, or `traffic from n1 to n2 is dropped for 20 s`. */
export function faultWords(fault: Fault): string {
  const span = spanOf(fault)
  return `${happening(fault)}${span === 0 ? '' : ` for ${timeText(span)}`}`
}

/** Formats a duration as in a scenario file: `250 ms`, `20 s`, `2.5 min`. */
export function timeText(millis: number): string {
  if (millis < 1000) return `${rounded(millis)} ms`
  return millis < 120_000 ? `${rounded(millis / 1000)} s` : `${rounded(millis / 60_000)} min`
}

function happening(fault: Fault): string {
  switch (fault.kind) {
    case 'start':
    case 'crash':
    case 'leave':
    case 'drain':
    case 'rejoin':
      return does(fault.nodes, fault.kind === 'crash' ? 'crashes' : `${fault.kind}s`, fault.kind)
    case 'outage':
      return does(fault.nodes, 'loses its host', 'lose their hosts')
    case 'restart':
      return `${does(fault.nodes, 'starts', 'start')} again${DISKS[fault.disk]}`
    case 'readdress':
      return does(fault.nodes, 'gets another address', 'get other addresses')
    case 'ban':
      return `${fault.by} bans ${fault.node} as ${fault.as}`
    case 'publish':
      return `${fault.node} publishes ${fault.key}`
    case 'stall':
      return does(fault.nodes, 'pauses', 'pause')
    case 'blink':
      return (
        `${does(fault.nodes, 'pauses', 'pause')} for ${timeText(fault.stop)} after every ` +
        `${timeText(fault.run)} of running,`
      )
    case 'slow':
      return `${does(fault.nodes, 'takes', 'take')} ${timeText(fault.perInput)} for each message`
    case 'crowd':
      return `${does(fault.nodes, 'has', 'share')} ${fault.cores} cores, with ${timeText(fault.step)} for each step`
    case 'clock':
      return `the clock of ${formatList(fault.nodes)} jumps by ${timeText(fault.jump)}`
    case 'wall':
      return `the wall clock of ${formatList(fault.nodes)} is ${timeText(fault.off)} ahead from now on`
    case 'drift':
      return `the clock of ${formatList(fault.nodes)} runs at ${fault.rate} times the speed`
    case 'disk':
      return `the disk of ${formatList(fault.nodes)} ${fault.storing}`
    case 'writes':
      return `writes of ${formatList(fault.nodes)} take up to ${timeText(fault.most)}`
    case 'cut':
      return `traffic ${wayOf(fault)} is dropped`
    case 'flipflop':
      return (
        `traffic ${wayOf(fault)} is dropped for ${timeText(fault.on)} of every ` +
        `${timeText(fault.on + fault.off)},`
      )
    case 'lag':
      return `messages ${wayOf(fault)} take ${timeText(fault.by)} longer`
    case 'refuse':
      return `connections ${wayOf(fault)} are refused`
    case 'partition':
      return `${fault.sides.map((side) => formatList(side)).join(' | ')}: the network is partitioned`
    case 'lossy':
      return (
        `${does(fault.nodes, 'loses', 'lose')} ${percent(fault.share)} of packets going ` +
        WAYS[fault.way]
      )
    case 'echo':
      return `${percent(fault.share)} of the stream messages to ${formatList(fault.nodes)} arrive twice`
    case 'link':
      return linkWords(fault)
    default:
      return assertNever(fault)
  }
}

/** For example `links between east and west have 20 ms median delay, 5 % loss`. */
export function linkWords({ between, from, to, link }: Override): string {
  const ends = [
    between === undefined ? '' : ` between ${between.join(' and ')}`,
    from === undefined ? '' : ` from ${formatList(from)}`,
    to === undefined ? '' : ` to ${formatList(to)}`,
  ].join('')
  const { delay, loss, repeated, late, capacity } = link
  const parts = [
    delay === undefined ? [] : [delayWords(delay)],
    loss === undefined ? [] : [`${percent(loss)} loss`],
    repeated === undefined ? [] : [`${percent(repeated)} duplicated`],
    late === undefined ? [] : [`${percent(late)} late`],
    capacity === undefined || capacity === null ? [] : [`${capacity} bytes/s`],
  ].flat()
  return `${ends === '' ? 'all links' : `links${ends}`} have ${listedAsGiven(parts)}`
}

function delayWords(delay: Delay): string {
  switch (delay.kind) {
    case 'constant':
      return `${timeText(delay.of)} delay`
    case 'uniform':
      return `${timeText(delay.from)} to ${timeText(delay.to)} delay`
    case 'exponential':
      return `at least ${timeText(delay.from)} delay, ${timeText(delay.from + delay.mean)} on average`
    case 'lognormal':
      return `${timeText(delay.median)} median delay`
    case 'samples':
      return `one of ${delay.of.length} measured delays`
    default:
      return assertNever(delay)
  }
}

const DISKS = {
  kept: '',
  lost: ' with an empty disk',
  old: ' with a stale disk',
  found: ' with the disk that was lost',
} as const

const WAYS = { in: 'in', out: 'out', both: 'in and out' } as const

function does(nodes: readonly string[], one: string, several: string): string {
  return `${formatList(nodes)} ${nodes.length === 1 ? one : several}`
}

function wayOf({ from, to }: { readonly from: readonly string[]; readonly to: readonly string[] }) {
  return `from ${formatList(from)} to ${formatList(to)}`
}

function listedAsGiven(parts: readonly string[]): string {
  return parts.length === 0 ? 'their default properties' : parts.join(', ')
}

function percent(share: number): string {
  return `${rounded(share * 100)} %`
}

function rounded(value: number): string {
  return String(Math.round(value * 10) / 10)
}
