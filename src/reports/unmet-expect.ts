/** Explains why `expect` is not met: agents are missing, or run with another value of it. */
import { formatList } from '../base/text/format-list.ts'
import { joinMessages, msg, setting, type MessageText } from '../base/text/message.ts'
import {
  BOOTSTRAP_METADATA_KEY,
  EPHEMERAL_METADATA_KEY,
  findMetadataValue,
  STANDBY_METADATA_KEY,
} from '../base/metadata-keys.ts'
import { formatCount } from '../base/text/quantity.ts'
import { decodeBootstrapOffer } from '../cluster/changes/wire/ring-metadata.ts'
import { isLiveMember } from '../gossip/member-status.ts'
import type { MemberView } from '../gossip/view.ts'
import { ownsTokens } from '../gossip/role.ts'
import type { BootstrapProgress, ExpectSetting } from './findings/ring-findings.ts'

/** Returns the agents that could be initial members, but do not count because their `expect` differs. */
export function findOtherExpect(members: readonly MemberView[], expected: number): ExpectSetting[] {
  return listCandidates(members).filter(({ expect }) => expect !== expected)
}

/**
 * Advises a restart only with the highest value, because agents with a lower one could bootstrap two
 * rings. If too few agents run for that value, it may be a typing error, so the operator must choose.
 */
export function adviseOnUnmetExpect(
  members: readonly MemberView[],
  { expected, present }: BootstrapProgress,
): MessageText[] {
  const others = findOtherExpect(members, expected)
  const highest = Math.max(expected, ...others.map(({ expect }) => expect))
  const flag = setting('expect', highest)
  const lower = findOtherExpect(members, highest).map(({ node }) => node)
  const missing = highest - present - others.length
  const restart = msg`All initial members need ${flag}. Restart ${formatList(lower)} with it, unless
    ${lower.length === 1 ? 'that agent is' : 'they are'} meant to join later`
  const startWithoutOthers = msg`If only the agents with ${setting('expect', expected)} are meant to be
    initial members, start ${formatCount(expected - present, 'more agent')} with
    ${setting('expect', expected)} instead`
  return [
    ...(missing > 0 ? adviseChoice(listCandidates(members)) : []),
    ...(lower.length > 0 ? [restart] : []),
    ...(missing > 0 ? [msg`Start ${formatCount(missing, 'more agent')} with ${flag}`] : []),
    ...(others.length > 0 ? [startWithoutOthers] : []),
  ]
}

function adviseChoice(candidates: readonly ExpectSetting[]): MessageText[] {
  const configured = candidates.filter(({ expect }) => expect > 0)
  const groups = [...Map.groupBy(configured, ({ expect }) => expect)].map(
    ([expect, nodes]) =>
      msg`${setting('expect', expect)} on ${formatList(nodes.map(({ node }) => node))}`,
  )
  if (groups.length < 2) return []
  return [
    msg`Decide which value is meant, and restart the agents that have another: ${joinMessages(groups, '; ')}.
      With at most half the number of initial members, they can bootstrap two rings`,
  ]
}

/**
 * Lists the running agents without a ring. Omits those that are not meant to bootstrap one:
 * tie-breakers, standby agents, and ephemeral agents without `expect`.
 */
function listCandidates(members: readonly MemberView[]): ExpectSetting[] {
  return members.filter(isLiveMember).flatMap(({ name, facts, role }) => {
    const has = (key: string): boolean => findMetadataValue(facts, key) !== undefined
    const offer = decodeBootstrapOffer(findMetadataValue(facts, BOOTSTRAP_METADATA_KEY) ?? null)
    if (offer === undefined || !ownsTokens({ role }) || has(STANDBY_METADATA_KEY)) return []
    return offer.expect === 0 && has(EPHEMERAL_METADATA_KEY)
      ? []
      : { node: name, expect: offer.expect }
  })
}
