/**
 * The state of the cluster for `murmur top` and the dashboard: main problem and fault tolerance.
 */
import { SAFE_STOP_COMMAND } from '../../../base/text/advice.ts'
import { formatCount } from '../../../base/text/quantity.ts'
import { formatList } from '../../../base/text/format-list.ts'
import {
  command,
  msg,
  renderMessage,
  type MessageStyle,
  type MessageText,
} from '../../../base/text/message.ts'
import type { DoctorResponse, MovesResponse } from '../../../client/api/change-schemas.ts'
import { formatNameList } from '../../../cli/layout/names.ts'
import { withVerb } from '../../../reports/findings/definition.ts'
import { summarizeImpact } from '../core/diagnosis/impact.ts'
import { sumOverKeyspaces } from '../core/diagnosis/keyspace-sums.ts'
import { getStepMessages } from '../../../client/received-advice.ts'

export interface Headline {
  /** The cause, as one sentence. */
  readonly cause: string
  /** What the findings mean for users. Empty if there are none, or the agent reports no impact. */
  readonly impact: string
  readonly steps: readonly string[]
  /** All steps as one paragraph. */
  readonly advice: string
  /** The code of the findings that the headline stands for; '' if there are none. */
  readonly code: string
  readonly isCritical: boolean
  readonly findings: DoctorResponse['findings']
}

/**
 * A datacenter that is down, the first critical finding, or else the nodes that are down, which
 * cause most other findings.
 *
 * @param moves the range movements: a node that is being replaced need not be started again
 */
export function createHeadline(
  { findings, unknown }: DoctorResponse,
  { moves }: Pick<MovesResponse, 'moves'>,
  style?: MessageStyle,
): Headline {
  const down = findings.filter(({ code }) => code === 'node.down')
  const datacenter = findings.find(({ code }) => code === 'datacenter.down')
  const first = datacenter ?? findings.find(({ grave }) => grave) ?? down[0] ?? findings[0]
  if (first === undefined)
    return {
      cause: unknown ? formatUnknownNodes(unknown) : 'No problems found.',
      impact: '',
      steps: [],
      advice: '',
      code: '',
      isCritical: false,
      findings: [],
    }
  const { code } = first
  const isCritical = findings.some(({ grave }) => grave)
  const shown = code === 'node.down' ? down : [first]
  const names = down.map(({ node = '' }) => node)
  const cause =
    shown.length === 1 ? sumOverKeyspaces(first, findings).what : `${withVerb(names)} down`
  const headline = { impact: summarizeImpact(findings), code, isCritical, findings: shown }

  const replacements = names.flatMap((name) => findReplacement(name, moves) ?? [])
  const isBlocked = findings.some((each) => each.code === 'copy.waits')
  if (code === 'node.down' && replacements.length === names.length && !isBlocked) {
    const says = `${cause}, and ${withVerb(replacements)} replacing ${names.length === 1 ? 'it' : 'them'}.`
    const next = 'Streaming is in progress. No action is needed.'
    return { ...headline, cause: says, steps: [next], advice: next }
  }
  const steps = getStepMessages(first).map((step) => renderMessage(step, style))
  return { ...headline, cause: `${cause}.`, steps, advice: steps.join(' ') }
}

/** The name of the node that is replacing the given one. */
function findReplacement(name: string, moves: MovesResponse['moves']): string | undefined {
  return moves.find(({ replaces, stage }) => replaces?.includes(name) === true && stage !== 'back')
    ?.by
}

export function formatUnknownNodes(names: readonly string[]): string {
  return `This agent has just started, and does not know the state of ${formatNameList(names)} yet.`
}

/** How many more node failures the cluster tolerates; '' without a ring, or if that is unknown. */
export function formatTolerance({ mayFail, needed, unknown }: DoctorResponse): string {
  if (mayFail === null || unknown) return ''
  if (mayFail === 0) return 'The cluster cannot tolerate another node failure.'
  const failures = formatCount(mayFail, 'more node failure')
  // Services, locks and range movements can depend on a node although data and the ring do not.
  return needed.length === 0
    ? `The cluster can tolerate ${failures}.`
    : `Data and the ring can tolerate ${failures}, but not every node is safe to stop.`
}

/** Like `formatTolerance`, with a hint for a new cluster. @param size the number of nodes */
export function formatToleranceWithHint(doctor: DoctorResponse, size: number): MessageText {
  if (doctor.mayFail === null || size !== 1) return formatTolerance(doctor)
  return msg`This is the only node. ${command('cluster join-token')} shows how to add more.`
}

/** Which nodes must not be stopped now. @param up the number of running nodes */
export function formatRestartSafety(
  { mayFail, needed, findings, unknown }: DoctorResponse,
  up: number,
): MessageText {
  if (unknown) return 'Do not stop any node yet.'
  const [first] = needed
  if (mayFail === null || (first === undefined && up === 1)) return ''
  if (first === undefined)
    return msg`Any one node can be restarted now. To restart one, first run
      ${SAFE_STOP_COMMAND} on its host.`
  const anyNode = findings.some(({ code }) => code === 'node.down') ? 'another node' : 'any node'
  const nodeList =
    needed.length >= up && up > 1
      ? anyNode
      : formatList(
          needed.map(({ name }) => name),
          'or',
        )
  // The counts in a reason differ from node to node.
  const example = needed.length > 1 ? `. For example, ${first.name}` : ''
  return `Do not stop ${nodeList}${example}: ${first.reasons[0]?.what ?? ''}.`
}
