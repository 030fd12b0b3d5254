/**
 * A finding is a problem that `murmur doctor` reports: a code, evidence and steps. All its text is
 * rendered here from the declarations in `findings/`. Scripts and alerts depend on the codes, so a
 * code is never renamed and never changes its meaning.
 */
import { createAdvice, describeSteps, type Advice, type AdvisedStep } from '../base/text/advice.ts'
import { msg, type StructuredMessage, type MessageText } from '../base/text/message.ts'
import type { HostId } from '../gossip/identity.ts'
import { DATA_FINDINGS } from './findings/data-findings.ts'
import type { FindingDefinition } from './findings/definition.ts'
import { LOCK_FINDINGS } from './findings/lock-findings.ts'
import { NETWORK_FINDINGS } from './findings/network-findings.ts'
import { NODE_FINDINGS } from './findings/node-findings.ts'
import { RING_FINDINGS } from './findings/ring-findings.ts'
import { SECURITY_FINDINGS } from './findings/security-findings.ts'
import { STORE_FINDINGS } from './findings/store-findings.ts'

const DECLARED_FINDINGS = {
  ...NODE_FINDINGS,
  ...STORE_FINDINGS,
  ...NETWORK_FINDINGS,
  ...RING_FINDINGS,
  ...DATA_FINDINGS,
  ...LOCK_FINDINGS,
  ...SECURITY_FINDINGS,
}

export type FindingCode = keyof typeof DECLARED_FINDINGS

/** The type of the evidence for each code. */
export type FindingEvidence = {
  [Code in FindingCode]: Parameters<(typeof DECLARED_FINDINGS)[Code]['cause']>[0]
}

const DEFINITIONS: { [Code in FindingCode]: FindingDefinition<FindingEvidence[Code]> } =
  DECLARED_FINDINGS

/** The summary of each code. */
export const FINDINGS: Readonly<Record<string, string>> = Object.fromEntries(
  Object.entries(DECLARED_FINDINGS).map(([code, { summary }]) => [code, summary]),
)

/**
 * A finding as the API returns it, so the field names are frozen. A finding that another agent
 * gossips may have a code that this version does not know.
 */
export interface Finding<Code extends string = FindingCode> extends Advice {
  readonly code: Code
  /** The name of the affected node; absent if the finding is about the whole ring. */
  readonly node?: string
  /** The affected Patroni database. */
  readonly database?: string
  /** Whether it is critical, as `FindingDefinition` defines that. */
  readonly grave: boolean
  /** The cause, without a full stop. */
  readonly what: string
  /** What it means for users; '' for an unknown code. */
  readonly impact: string
  /** See `FindingEvidence`. Empty for a finding that was gossiped without it. */
  readonly evidence: object
}

/** A finding with the host ID of its node, by which the doctor relates causes and effects. */
export interface HostFinding<Code extends string = FindingCode> extends Finding<Code> {
  readonly hostId?: HostId
}

/** @param steps the fix, if it depends on more than the evidence; empty strings are skipped */
export function createFinding<Code extends FindingCode>(
  code: Code,
  evidence: FindingEvidence[Code],
  steps?: readonly (AdvisedStep | MessageText)[],
): Finding<Code> {
  const definition = DEFINITIONS[code]
  const { critical, impact } = definition
  return {
    code,
    ...extractSubject(evidence),
    grave: typeof critical === 'boolean' ? critical : critical(evidence),
    what: definition.cause(evidence),
    impact: typeof impact === 'string' ? impact : impact(evidence),
    evidence,
    ...createAdvice(...(steps ?? definition.steps?.(evidence) ?? [])),
  }
}

function extractSubject(evidence: object): Pick<Finding, 'node' | 'database'> {
  if ('node' in evidence && typeof evidence.node === 'string') return { node: evidence.node }
  if ('database' in evidence && typeof evidence.database === 'string')
    return { database: evidence.database }
  return {}
}

/** The impact of a gossiped finding, which depends only on its code. */
export function getFixedImpact(code: string): string {
  const impact = Object.entries(DECLARED_FINDINGS).find(([known]) => known === code)?.[1].impact
  return typeof impact === 'string' ? impact : ''
}

/** The cause and the steps as one paragraph, for logs. */
export function describeFinding({
  what,
  steps,
}: Pick<Finding, 'what' | 'steps'>): StructuredMessage {
  return steps.length === 0 ? msg`${what}.` : msg`${what}. ${describeSteps(steps)}`
}
