/** Turns the survey of a running cluster into the text of a scenario file, and names what that assumes. */
import { Document, isCollection, visit } from 'yaml'
import { at } from '../../../src/base/assert.ts'
import { getOrCompute } from '../../../src/base/collections/cache.ts'
import { escapeText } from '../../../src/base/text/escape-text.ts'
import { formatList } from '../../../src/base/text/format-list.ts'
import { formatCount } from '../../../src/base/text/quantity.ts'
import { CommandFailure, usageError } from '../../../src/cli/failure.ts'
import type { ClusterSurvey, SurveyedMember } from '../../../src/cli/queries/cluster-survey.ts'
import { quantile, sortAscending } from '../../engine/statistics.ts'
import { nodeName, WARM_UP_MS } from '../../scenarios/built-in/cluster.ts'
import { formatParagraph } from '../text-layout.ts'

export interface ClusterModel {
  readonly text: string
  /** Sentences about what was read, and what is assumed. */
  readonly notes: readonly string[]
  /** The scenario's name for the agent that was asked, if the nodes are the cluster's own. */
  readonly selfName: string
}

/** That of the scenario `wan`. An agent reports only the mean of its round trips. */
const DELAY_SIGMA = 0.1
/** The update has spread before the crash, and most seconds of the run remain idle. */
const PUBLISH_AT_MS = WARM_UP_MS - 3000
/** The run continues for as long as the nodes disagree. */
const RECOVERY_MS = 5000

/**
 * @param count the number of nodes, in the cluster's proportions; by default its own members
 * @throws {CommandFailure} if there are too few nodes, or the agent lacks a round trip
 */
export function modelCluster(survey: ClusterSurvey, count: number | undefined): ClusterModel {
  const members = toScenarioNames(survey.members)
  if (count === undefined && members.length < 2)
    throw usageError('This agent knows no other running member. To simulate more, add --nodes.')
  const roundTrips = measureRoundTrips(members)
  const names = count === undefined ? members.map(({ name }) => name) : [nodeName(0), nodeName(1)]
  const notes = describeModel(survey, roundTrips)
  const document = new Document({
    name: 'cluster',
    nodes:
      count === undefined
        ? members.map(({ name, dc, rack }) => ({ name, dc, rack }))
        : spreadLike(members, count),
    settled: true,
    links: [{ link: { loss: 0 } }, ...listLinks(roundTrips)],
    settings: survey.settings,
    steps: [
      {
        at: PUBLISH_AT_MS,
        fault: { kind: 'publish', node: at(names, 0), key: 'update', value: '1' },
      },
      { at: WARM_UP_MS, fault: { kind: 'crash', nodes: [at(names, names.length - 1)] } },
    ],
    recoveryPhase: RECOVERY_MS,
    deadHost: true,
  })
  // One line for each node, link and step.
  visit(document, (_, node, path) => {
    if (isCollection(node) && path.length > 3) node.flow = true
  })
  const comment = notes.flatMap((note) => formatParagraph(note)).map((line) => `# ${line}\n`)
  const selfName = (members.find(({ isSelf }) => isSelf) ?? at(members, 0)).name
  return { text: comment.join('') + document.toString({ lineWidth: 0 }), notes, selfName }
}

/** Whether two such files differ at most in what varies between calls: comments, delays and the count. */
export function isSameModel(one: string, other: string): boolean {
  const mask = (text: string): string =>
    text.replaceAll(/^#.*\n/gm, '').replaceAll(/\b(median|count): [\d.]+/g, '$1')
  return mask(one) === mask(other)
}

/** A scenario allows fewer characters in a name than an agent does, and no two nodes of one name. */
function toScenarioNames(members: readonly SurveyedMember[]): SurveyedMember[] {
  const createRenamer = (): ((key: string | number, name: string) => string) => {
    const assigned = new Map<string | number, string>()
    const taken = new Set<string>()
    return (key, name) =>
      getOrCompute(assigned, key, () => {
        const base = name.replaceAll(/[^\w.-]/g, '_').slice(0, 56) || '_'
        let unique = base
        for (let i = 2; taken.has(unique); i++) unique = `${base}-${i}`
        taken.add(unique)
        return unique
      })
  }
  const toNode = createRenamer()
  const toDc = createRenamer()
  const toRack = createRenamer()
  return members.map((member, i) => ({
    ...member,
    name: toNode(i, member.name),
    dc: toDc(member.dc, member.dc),
    rack: toRack(member.rack, member.rack),
  }))
}

interface RoundTrips {
  readonly ownDc: string
  /** The median within that datacenter; undefined if the agent is alone there. */
  readonly local: number | undefined
  /** The median to each other datacenter. */
  readonly remote: ReadonlyMap<string, number>
}

function measureRoundTrips(members: readonly SurveyedMember[]): RoundTrips {
  const ownDc = (members.find(({ isSelf }) => isSelf) ?? at(members, 0)).dc
  const peers = Map.groupBy(
    members.filter(({ isSelf }) => !isSelf),
    ({ dc }) => dc,
  )
  const medians = [...peers].map(([dc, group]) => {
    const median = quantile(sortAscending(group.flatMap(({ roundTrip }) => roundTrip ?? [])), 0.5)
    if (median === null)
      throw new CommandFailure(
        `This agent has not measured a round trip to ${dc} yet. It probes one member after another, so try again later, or ask another agent.`,
      )
    return [dc, Math.max(0.1, Number(median.toPrecision(3)))] as const
  })
  const remote = new Map(medians.filter(([dc]) => dc !== ownDc))
  return { ownDc, local: new Map(medians).get(ownDc), remote }
}

function listLinks({ ownDc, local, remote }: RoundTrips): object[] {
  const toLink = (roundTrip: number) => ({
    link: { delay: { kind: 'lognormal', median: roundTrip / 2, sigma: DELAY_SIGMA } },
  })
  const ends = [[ownDc, 0] as const, ...remote]
  return [
    ...(local === undefined ? [] : [toLink(local)]),
    ...ends.flatMap(([dc, roundTrip], i) =>
      ends.slice(i + 1).map(([other, otherRoundTrip]) => ({
        between: [dc, other],
        ...toLink(Math.max(roundTrip, otherRoundTrip)),
      })),
    ),
  ]
}

/** Nodes go to the listed datacenters in turn, so each is listed in proportion to its size, evenly spaced. */
function spreadLike(members: readonly SurveyedMember[], count: number): object {
  const groups = [...Map.groupBy(members, ({ dc }) => dc)]
  const gcd = (a: number, b: number): number => (b === 0 ? a : gcd(b, a % b))
  const divisor = groups.reduce((common, [, { length }]) => gcd(common, length), 0)
  const turns = groups.flatMap(([dc, { length }]) =>
    Array.from({ length: length / divisor }, (_, i) => ({ dc, position: i / length })),
  )
  return {
    count,
    dcs: turns.sort((a, b) => a.position - b.position).map(({ dc }) => dc),
    racks: Math.max(...groups.map(([, group]) => new Set(group.map(({ rack }) => rack)).size)),
  }
}

function describeModel(
  { members, downCount, applicationHostCount, differing }: ClusterSurvey,
  { ownDc, local, remote }: RoundTrips,
): string[] {
  const self = escapeText(members.find(({ isSelf }) => isSelf)?.name ?? 'the agent')
  const measured = [
    ...(local === undefined ? [] : [`${local} ms within ${ownDc}`]),
    ...[...remote].map(([dc, roundTrip]) => `${roundTrip} ms to ${dc}`),
  ]
  const assumed = [
    'no packet loss',
    ...(local === undefined ? ['a good LAN within a datacenter'] : []),
    ...(local !== undefined && remote.size > 0
      ? [`the round trip of ${ownDc} within each datacenter`]
      : []),
    ...(remote.size > 1
      ? [`between two other datacenters, the longer of the round trips from ${ownDc}`]
      : []),
    ...(differing.length > 0
      ? [
          `the settings of most agents also on ${escapeText(formatList(differing))}, whose own differ or are unknown`,
        ]
      : []),
  ]
  return [
    `Read from ${self}: ${formatCount(members.length, 'running member')} in ${formatCount(remote.size + 1, 'datacenter')}` +
      `${downCount > 0 ? `, without ${downCount} down` : ''}${measured.length > 0 ? `; round trips of ${measured.join(', ')}` : ''}.`,
    `Assumed: ${assumed.join('; ')}.`,
    ...(applicationHostCount === 0
      ? []
      : [
          `Left out: ${formatCount(applicationHostCount, 'application host')}. To simulate a cluster of the full size, add --nodes ${members.length + applicationHostCount}.`,
        ]),
  ]
}
