/** How a kind of finding is declared, and the phrases that several declarations share. */
import type { AdvisedStep } from '../../base/text/advice.ts'
import { formatList } from '../../base/text/format-list.ts'
import type { MessageText } from '../../base/text/message.ts'

/** Turns the evidence for one finding code into text. */
export interface FindingDefinition<Evidence> {
  /** What the code means, as a lower-case clause. The runbook and the alert rules repeat it. */
  readonly summary: string
  /** Whether the problem causes or threatens an outage, a loss of data or unauthorized access. */
  readonly critical: boolean | ((evidence: Evidence) => boolean)
  /**
   * The cause, without a full stop. A finding that a node reports about itself omits the node's
   * name, which the receiver prepends.
   */
  readonly cause: (evidence: Evidence) => string
  /**
   * What the problem means for users, in whole sentences. It is a constant for findings that are
   * gossiped, because their evidence may not reach other agents.
   */
  readonly impact: string | ((evidence: Evidence) => string)
  /**
   * The fix. Absent if it depends on the state of the cluster, in which case the caller gives it.
   */
  readonly steps?: (evidence: Evidence) => readonly (AdvisedStep | MessageText)[]
  readonly runbook: RunbookSection<Evidence>
}

/**
 * What a finding's section of docs/runbook.md adds to the texts above, in Markdown. Agents never
 * send it. Run `npm run regenerate -- references` after any change to a declaration.
 */
export interface RunbookSection<Evidence> {
  /** The section shows the cause, the impact and the steps for each example. */
  readonly examples?: readonly Evidence[]
  /** What an operator needs to know, and the finding's own texts do not say. */
  readonly background?: string
  /** How to confirm the problem, or to learn more about it. */
  readonly check?: string
  /** Steps that follow `steps`, or the usual fix if the caller gives the steps. */
  readonly fix?: readonly (AdvisedStep | string)[]
}

export const EXAMPLE_HOST_ID = '87fc2035-b2d7-4c78-b104-3116744c96b3'

/** Declares a finding. If the evidence has a `node` or a `database`, the finding is about it. */
export function defineFinding<Evidence extends object = Readonly<Record<string, never>>>(
  definition: FindingDefinition<Evidence>,
): FindingDefinition<Evidence> {
  return definition
}

/** Evidence about one node. */
export interface NodeEvidence {
  readonly node: string
}

/** Lists names followed by a verb that agrees with them: `n1 is`, `n1 and n2 are`. */
export function withVerb(names: readonly string[], singular = 'is', plural = 'are'): string {
  return `${formatList(names)} ${names.length === 1 ? singular : plural}`
}

/** A duration rounded to the largest unit that occurs at least twice: `90 s`, `10 minutes`. */
export function formatDuration(millis: number): string {
  const seconds = Math.max(1, Math.round(Math.abs(millis) / 1000))
  if (seconds < 120) return `${seconds} s`
  if (seconds < 2 * 3600) return `${Math.round(seconds / 60)} minutes`
  if (seconds < 2 * 86_400) return `${Math.round(seconds / 3600)} hours`
  return `${Math.round(seconds / 86_400)} days`
}

/** Hexadecimal digits of a ring ID or a record digest that messages show. */
export const SHORT_ID_DIGITS = 12

export function shortId(digest: string): string {
  return digest.slice(0, SHORT_ID_DIGITS)
}

/** Makes an error message usable as a clause of a cause. */
export function withoutFullStop(message: string): string {
  return message.replace(/\.$/, '')
}
