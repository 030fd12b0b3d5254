/** Describes the faults of a scenario in English, for `--dry-run`. */
import { formatPercent } from '../../src/base/text/format-percent.ts'
import { assertNever } from '../../src/base/assert.ts'
import { formatList } from '../../src/base/text/format-list.ts'
import type { Fault } from '../engine/fault.ts'
import type { Delay } from '../engine/delay.ts'
import type { LinkOverride } from '../engine/links.ts'
import { getFaultDuration } from '../engine/scenario.ts'
import type { PlannedGraph } from '../engine/graph.ts'

const SHORT = { dropZeros: true }

/** For example `n2 and n3 crash`, or `traffic from n1 to n2 is dropped for 20 s`. */
export function describeFault(fault: Fault): string {
  if ('nodes' in fault && fault.nodes.length === 0) return `${fault.kind} of no node`
  const span = getFaultDuration(fault)
  return `${describeEffect(fault)}${span === 0 ? '' : ` for ${formatScenarioTime(span)}`}`
}

/** Formats a duration as in a scenario file: `250 ms`, `20 s`, `2.5 min`. */
export function formatScenarioTime(millis: number): string {
  if (millis < 1000) return `${formatRounded(millis)} ms`
  return millis < 120_000
    ? `${formatRounded(millis / 1000)} s`
    : `${formatRounded(millis / 60_000)} min`
}

function describeEffect(fault: Fault): string {
  switch (fault.kind) {
    case 'start':
    case 'crash':
    case 'leave':
    case 'drain':
    case 'rejoin':
      return conjugate(
        fault.nodes,
        fault.kind === 'crash' ? 'crashes' : `${fault.kind}s`,
        fault.kind,
      )
    case 'outage':
      return conjugate(fault.nodes, 'loses its host', 'lose their hosts')
    case 'restart':
      return `${conjugate(fault.nodes, 'starts', 'start')} again${DISK_PHRASES[fault.disk]}`
    case 'readdress':
      return conjugate(fault.nodes, 'gets another address', 'get other addresses')
    case 'swap':
      return `${formatList(fault.nodes)} swap their addresses`
    case 'ban':
      return `${fault.by} bans ${fault.node} as ${fault.as}`
    case 'publish':
      return `${fault.node} publishes ${fault.key}`
    case 'stall':
      return conjugate(fault.nodes, 'pauses', 'pause')
    case 'intermittent stall':
      return (
        `${conjugate(fault.nodes, 'pauses', 'pause')} for ${formatScenarioTime(fault.stop)} after every ` +
        `${formatScenarioTime(fault.run)} of running,`
      )
    case 'slow':
      return `${conjugate(fault.nodes, 'takes', 'take')} ${formatScenarioTime(fault.perInput)} for each message`
    case 'cpu contention': {
      const cost =
        fault.step === undefined ? '' : `, with ${formatScenarioTime(fault.step)} for each step`
      return `${conjugate(fault.nodes, 'has', 'share')} ${formatCores(fault.cores)}${cost}`
    }
    case 'clock jump':
      return `the clock of ${formatList(fault.nodes)} jumps by ${formatScenarioTime(fault.jump)}`
    case 'clock offset':
      return `the wall clock of ${formatList(fault.nodes)} is ${formatScenarioTime(fault.offset)} ahead from now on`
    case 'drift':
      return `the clock of ${formatList(fault.nodes)} runs at ${fault.rate} times the speed`
    case 'disk':
      return `the disk of ${formatList(fault.nodes)} ${fault.storing}`
    case 'slow disk':
      return `writes of ${formatList(fault.nodes)} take up to ${formatScenarioTime(fault.maxLatency)}`
    case 'cut':
      return `traffic ${describeDirection(fault)} is dropped`
    case 'flipflop':
      return (
        `traffic ${describeDirection(fault)} is dropped for ${formatScenarioTime(fault.on)} of every ` +
        `${formatScenarioTime(fault.on + fault.off)},`
      )
    case 'lag':
      return `messages ${describeDirection(fault)} take ${formatScenarioTime(fault.by)} longer`
    case 'refuse':
      return `connections ${describeDirection(fault)} are refused`
    case 'partition':
      return `${fault.sides.map((side) => formatList(side)).join(' | ')}: the network is partitioned`
    case 'lossy':
      return (
        `${conjugate(fault.nodes, 'loses', 'lose')} ${formatPercent(fault.share, SHORT)} of packets going ` +
        DIRECTION_PHRASES[fault.way]
      )
    case 'duplicate':
      return `${formatPercent(fault.share, SHORT)} of the stream messages to ${formatList(fault.nodes)} arrive twice`
    case 'link':
      return describeLink(fault)
    default:
      return assertNever(fault)
  }
}

/** For example `links between east and west have 20 ms median delay, 5 % loss`. */
export function describeLink({ between, isOneWay, from, to, link }: LinkOverride): string {
  const ends = [
    between === undefined
      ? ''
      : isOneWay
        ? ` from ${between.join(' to ')}`
        : ` between ${between.join(' and ')}`,
    from === undefined ? '' : ` from ${formatList(from)}`,
    to === undefined ? '' : ` to ${formatList(to)}`,
  ].join('')
  const { delay, loss, repeated, late, capacity } = link
  const parts = [
    delay === undefined ? [] : [describeDelay(delay)],
    loss === undefined ? [] : [`${formatPercent(loss, SHORT)} loss`],
    repeated === undefined ? [] : [`${formatPercent(repeated, SHORT)} duplicated`],
    late === undefined ? [] : [`${formatPercent(late, SHORT)} late`],
    capacity === undefined || capacity === null ? [] : [`${capacity} bytes/s`],
  ].flat()
  return `${ends === '' ? 'all links' : `links${ends}`} have ${joinProperties(parts)}`
}

function describeDelay(delay: Delay): string {
  switch (delay.kind) {
    case 'constant':
      return `${formatScenarioTime(delay.of)} delay`
    case 'uniform':
      return `${formatScenarioTime(delay.from)} to ${formatScenarioTime(delay.to)} delay`
    case 'exponential':
      return `at least ${formatScenarioTime(delay.from)} delay, ${formatScenarioTime(delay.from + delay.mean)} on average`
    case 'lognormal':
      return `${formatScenarioTime(delay.median)} median delay`
    case 'samples':
      return `one of ${delay.of.length} measured delays`
    default:
      return assertNever(delay)
  }
}

const DISK_PHRASES = {
  kept: '',
  lost: ' with an empty disk',
  old: ' with a stale disk',
  found: ' with the disk that was lost',
} as const

const DIRECTION_PHRASES = { in: 'in', out: 'out', both: 'in and out' } as const

function conjugate(nodes: readonly string[], one: string, several: string): string {
  return `${formatList(nodes)} ${nodes.length === 1 ? one : several}`
}

function describeDirection({
  from,
  to,
}: {
  readonly from: readonly string[]
  readonly to: readonly string[]
}) {
  return `from ${formatList(from)} to ${formatList(to)}`
}

function joinProperties(parts: readonly string[]): string {
  return parts.length === 0 ? 'their default properties' : parts.join(', ')
}

function formatRounded(value: number): string {
  return String(Math.round(value * 10) / 10)
}

export function formatCores(cores: number): string {
  return `${cores} CPU ${cores === 1 ? 'core' : 'cores'}`
}

export function describeGraph(graph: PlannedGraph): string {
  switch (graph.kind) {
    case 'ring':
      return 'a ring'
    case 'grid':
      return graph.columns === undefined ? 'a grid' : `a grid of ${graph.columns} columns`
    case 'tree':
      return `a tree of ${graph.children} children per node`
    case 'random':
      return `a random graph of ${graph.picks} picks per node`
    case 'edges':
      return `a graph of ${graph.edges.length} edges`
  }
}
