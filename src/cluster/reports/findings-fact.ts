/**
 * What a node finds wrong with itself, as a fact of gossip, so that the doctor of any agent can tell it:
 * no other node can see its disk, its certificate or its rows.
 */
import { advise, sayAll, type AdvisedStep } from '../../base/advice.js'
import { beginning, cut, encoded, first, flag, pair, struct, text } from '../../base/codec.js'
import { readSteps, stepsText } from '../../base/steps-text.js'
import { utf8Length } from '../../base/utf8.js'
import type { HostId } from '../../gossip/identity.js'
import type { GossipView, MemberView } from '../../gossip/view.js'
import { hasFeature } from '../record/features.js'
import type { Finding, FindingCode } from './finding.js'

export const FINDINGS_FACT = 'findings'

/** Most findings that one node publishes. */
const MOST = 12
/** In bytes, as programs of all releases read them; longer sentences are cut. A command is never as long. */
const sentence = cut(900)
/** Bytes of a fact; twelve findings take fewer. */
const CAPACITY = 32_768

const Told = first(struct({ code: text(64), grave: flag, what: sentence, next: sentence }), MOST)

/** In bytes: findings with more are told as text alone. */
const STEPS = 750
/** The steps of each finding, behind all of them; '' where its text says as much. */
const WithSteps = pair(Told, first(text(STEPS), MOST))

type Published = Omit<Finding, 'steps'> & { readonly steps?: readonly AdvisedStep[] }

/**
 * @param features the level of the ring
 * @returns null: nothing is wrong, and no fact is needed
 */
export function findingsFactBytes(all: readonly Published[], features = 0): Uint8Array | null {
  if (all.length === 0) return null
  return hasFeature(features, 'findingSteps')
    ? encoded(WithSteps, [all, all.map(({ steps = [] }) => textOf(steps))], CAPACITY)
    : encoded(Told, all, CAPACITY)
}

function textOf(steps: readonly AdvisedStep[]): string {
  const told = steps.every((step) => step.do === 'mend') ? '' : stepsText(steps)
  return utf8Length(told) > STEPS ? '' : told
}

export function findingsTold({ members }: Pick<GossipView, 'members'>): Finding<string>[] {
  return members.flatMap(toldBy)
}

/** What a member publishes of itself while it lives, each sentence with its name. */
export function toldBy(member: MemberView): Finding<string>[] {
  if (member.gone !== null || member.liveness === 'down') return []
  return findingsIn(member).map((each) => {
    return { ...each, node: member.name, what: `${member.name}: ${each.what}` }
  })
}

export function findingsIn({ facts }: Pick<MemberView, 'facts'>): readonly Finding<string>[] {
  const value = facts.find(({ key }) => key === FINDINGS_FACT)?.value
  return value === undefined ? [] : readFindings(value)
}

/** Live nodes whose store takes no rows, by their own word: they count for no majority of copies. */
export function refusing(view: Pick<GossipView, 'members'>): ReadonlySet<HostId> {
  return telling(view, 'rows.refused')
}

/** Live nodes that do not vote on locks, by their own word. They may still vote on the ring. */
export function muteOnLocks(view: Pick<GossipView, 'members'>): ReadonlySet<HostId> {
  return telling(view, 'locks.old-disk')
}

function telling({ members }: Pick<GossipView, 'members'>, told: FindingCode): ReadonlySet<HostId> {
  const found = members.filter(
    (member) => member.liveness !== 'down' && findingsIn(member).some(({ code }) => code === told),
  )
  return new Set(found.map(({ hostId }) => hostId))
}

export function readFindings(bytes: Uint8Array): readonly Finding<string>[] {
  const [told, steps] = beginning(WithSteps, bytes) ?? [beginning(Told, bytes) ?? [], []]
  return told.map((each, i) => {
    const known = readSteps(steps[i] ?? '')
    return known
      ? { ...each, next: sayAll(known), steps: known }
      : { ...each, steps: advise(each.next).steps }
  })
}
