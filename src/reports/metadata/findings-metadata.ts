/**
 * The findings that a node reports about itself. No other node can see its disk, its certificate or
 * its rows, so it gossips them for the doctor of every agent.
 *
 * In a finding, `grave` means critical, `what` is the cause, and `next` is the advice as text.
 */
import { isLiveMember } from '../../gossip/member-status.ts'
import { FINDINGS_METADATA_KEY, findMetadataValue } from '../../base/metadata-keys.ts'
import { createAdvice, type AdvisedStep } from '../../base/text/advice.ts'
import { memoize } from '../../base/collections/cache.ts'
import {
  decodePrefix,
  textTruncatedToBytes,
  encodeToBytes,
  truncatedList,
  flag,
  pair,
  struct,
  text,
} from '../../base/wire/codec.ts'
import { isTooDeep, tryParseJson } from '../../base/wire/json.ts'
import type { Address } from '../../base/machine.ts'
import { decodeAdviceSteps, encodeAdviceSteps } from '../../base/text/advice-json.ts'
import { utf8Length } from '../../base/utf8.ts'
import type { GossipView, MemberView } from '../../gossip/view.ts'
import { getFixedImpact, type Finding } from '../finding.ts'

const MAX_FINDINGS = 12
/** The most bytes that all findings of a node may take. Twelve without details take fewer. */
const MAX_ENTRY_BYTES = 32_768
const MAX_STEPS_BYTES = 750
const MAX_DETAILS_BYTES = 2000

/** Longer text is truncated. No command is that long. */
const sentence = textTruncatedToBytes(900)

// Each format appends a list to the previous format, with one entry per finding. An entry is '' if
// it would be too long.
const Texts = truncatedList(
  struct({ code: text(64), grave: flag, what: sentence, next: sentence }),
  MAX_FINDINGS,
)
const WithSteps = pair(Texts, truncatedList(text(MAX_STEPS_BYTES), MAX_FINDINGS))
/** Adds `{ evidence, steps }` as JSON. These steps keep their commands and settings as values. */
const WithDetails = pair(WithSteps, truncatedList(text(MAX_DETAILS_BYTES), MAX_FINDINGS))

type PublishedFinding = Pick<Finding, 'code' | 'grave' | 'what' | 'next'> &
  Partial<Pick<Finding, 'steps' | 'evidence'>>

/** @returns null if there is nothing to report */
export function encodeFindings(all: readonly PublishedFinding[]): Uint8Array | null {
  if (all.length === 0) return null
  const withSteps = [all, all.map(({ steps = [] }) => encodeSteps(steps))] as const
  const capacity = MAX_ENTRY_BYTES + MAX_FINDINGS * (MAX_DETAILS_BYTES + 2)
  const bytes = encodeToBytes(WithDetails, [withSteps, all.map(encodeDetails)], capacity)
  if (bytes.length <= MAX_ENTRY_BYTES) return bytes
  return encodeToBytes(WithSteps, withSteps, MAX_ENTRY_BYTES)
}

function encodeSteps(steps: readonly AdvisedStep[]): string {
  const json = steps.every((step) => step.do === 'mend') ? '' : encodeAdviceSteps(steps)
  return utf8Length(json) > MAX_STEPS_BYTES ? '' : json
}

function encodeDetails({ evidence, steps }: PublishedFinding): string {
  const json = JSON.stringify({ evidence, steps })
  return utf8Length(json) > MAX_DETAILS_BYTES ? '' : json
}

/** Cached, because a report reads each entry several times, and in an overload every member has one. */
export const decodeFindings = memoize((bytes: Uint8Array): readonly Finding<string>[] => {
  const [[texts, steps], details] = decodePrefix(WithDetails, bytes) ?? [
    decodePrefix(WithSteps, bytes) ?? [[], []],
    [],
  ]
  return texts.map((each, index) => {
    const detail = decodeDetails(details[index] ?? '')
    const known = detail.steps ?? decodeAdviceSteps(steps[index] ?? '')
    const advice = known ? createAdvice(...known) : { ...createAdvice(each.next), ...each }
    return { ...each, impact: getFixedImpact(each.code), evidence: detail.evidence, ...advice }
  })
})

function decodeDetails(json: string): {
  readonly evidence: object
  readonly steps?: readonly AdvisedStep[] | undefined
} {
  const details = json === '' ? undefined : tryParseJson(json)
  if (!isObject(details) || isTooDeep(details)) return { evidence: {} }
  return {
    evidence: 'evidence' in details && isObject(details.evidence) ? details.evidence : {},
    steps: 'steps' in details ? decodeAdviceSteps(JSON.stringify(details.steps)) : undefined,
  }
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

/** The addresses of the peers with other keys that a `key.unknown` finding names. */
export function getMismatchedAddresses({ evidence }: Finding<string>): readonly Address[] {
  if (!('peers' in evidence) || !Array.isArray(evidence.peers)) return []
  return evidence.peers.flatMap((peer: unknown) =>
    isObject(peer) && 'address' in peer && typeof peer.address === 'string' ? [peer.address] : [],
  )
}

export function collectSelfReportedFindings({
  members,
}: Pick<GossipView, 'members'>): Finding<string>[] {
  return members.flatMap(getSelfReportedFindings)
}

/** The findings that a running member reports about itself, each prefixed with its name. */
export function getSelfReportedFindings(member: MemberView): Finding<string>[] {
  if (!isLiveMember(member)) return []
  return decodeMemberFindings(member).map((each) => {
    return { ...each, node: member.name, what: `${member.name}: ${each.what}` }
  })
}

export function decodeMemberFindings({
  facts,
}: Pick<MemberView, 'facts'>): readonly Finding<string>[] {
  const value = findMetadataValue(facts, FINDINGS_METADATA_KEY)
  return value === undefined ? [] : decodeFindings(value)
}

/** Whether the findings that a member has last gossiped include one of these codes. */
export function hasReported(member: Pick<MemberView, 'facts'>, ...codes: string[]): boolean {
  return decodeMemberFindings(member).some(({ code }) => codes.includes(code))
}
