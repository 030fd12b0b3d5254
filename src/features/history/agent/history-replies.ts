/** Asks the agents for their entries, and converts the replies for the merge. */
import type { Millis } from '../../../base/machine.ts'
import { encodeToBytes } from '../../../base/wire/codec.ts'
import type { HostId } from '../../../gossip/identity.ts'
import type { MemberView } from '../../../gossip/view.ts'
import { EntryParser, splitLines, type HistoryFilter } from '../core/entry.ts'
import { readGaps, type Gap } from '../core/gaps.ts'
import { convertHistory, type NamedNode, type TimeSpan } from '../core/observation.ts'
import { readTestimony, type Testimony } from '../core/testimony.ts'
import { surveyMembers, type SurveyHost } from './member-survey.ts'
import * as messages from './messages.ts'

/** The bytes of entries that all other agents together may send. */
export const TOTAL_BUDGET_BYTES = 8 * 1024 * 1024
/** If only shorter stalls were left out, no cause of a down was. */
const HARMLESS_STALL_MS: Millis = 1000

export interface Reply {
  readonly member: NamedNode
  readonly reply: messages.HistoryReadResponse
  /** How far the member's clock is ahead of this agent's wall clock. */
  readonly offset: Millis
  /** When it may lack a stall, a start or a stop, on its own clock. */
  readonly gaps: readonly TimeSpan[]
}

interface ReadDeps {
  readonly host: SurveyHost
  readonly self: NamedNode
  readonly members: readonly MemberView[]
  readonly readLocal: (
    request: messages.HistoryReadRequest,
  ) => Promise<messages.HistoryReadResponse>
  readonly isOver: () => boolean
}

/** @returns the members that did not answer */
export async function readHistories(
  filter: HistoryFilter,
  deps: ReadDeps,
  onReply: (reply: Reply) => void,
) {
  const { host, self, members, readLocal, isOver } = deps
  const ask = async (
    member: NamedNode,
    rtt: Millis | null,
    maxBytes: number,
    read: typeof readLocal,
  ) => {
    const sentAt = host.clock.wall()
    const reply = await read({ ...filter, now: sentAt, maxBytes })
    const offset = estimateOffset(reply.now, sentAt, host.clock.wall(), rtt)
    const gaps = [{ from: -Infinity, to: reply.begins }, ...readGaps(reply).filter(mayHideAbsence)]
    onReply({ member, reply, offset, gaps })
  }
  await ask(self, 0, Infinity, readLocal)
  const share = Math.floor(TOTAL_BUDGET_BYTES / Math.max(1, members.length))
  return surveyMembers(host, members, isOver, (member, call) =>
    ask(member, member.rtt, share, (request) => {
      const body = encodeToBytes(messages.readRequest, request, messages.MAX_REQUEST_BYTES)
      return call(messages.READ_METHOD, body, messages.readResponse)
    }),
  )
}

function mayHideAbsence({ topic, longestMs }: Gap): boolean {
  return (
    topic === null ||
    topic === 'runs' ||
    (topic === 'stalls' && (longestMs ?? Infinity) >= HARMLESS_STALL_MS)
  )
}

/**
 * Returns how far a peer's clock is ahead. A reading within the call proves no difference, and
 * synchronized clocks are more exact than this estimate.
 */
export function estimateOffset(
  reading: number,
  sentAt: number,
  receivedAt: number,
  roundTrip: Millis | null,
): Millis {
  if (reading >= sentAt && reading <= receivedAt) return 0
  return Math.round(reading - receivedAt + (roundTrip ?? 0) / 2)
}

/** Adds the entries of a second survey. An agent that missed that one testifies nothing about its range. */
export function addContext(
  replies: readonly Reply[],
  context: readonly Reply[],
  { since, until }: Pick<HistoryFilter, 'since' | 'until'>,
): Reply[] {
  const byHost = new Map(context.map((each) => [each.member.hostId, each]))
  return replies.map((first) => {
    const { member, reply, offset, gaps } = first
    const second = byHost.get(member.hostId)
    if (second === undefined)
      return { ...first, gaps: [...gaps, { from: since + offset, to: until + offset }] }
    const text = [...new Set(splitLines(`${reply.text}\n${second.reply.text}`))].join('\n')
    return { member, offset, reply: { ...reply, text }, gaps: [...gaps, ...second.gaps] }
  })
}

/** Returns the function that converts the replies of one survey. */
export function createReplyReader(
  datacenters: ReadonlyMap<HostId, string>,
): (reply: Reply) => Testimony {
  const parser = new EntryParser()
  return ({ member: { name, hostId }, reply, offset, gaps }) => {
    const node = { name, hostId, dc: datacenters.get(hostId) ?? '' }
    return readTestimony(convertHistory(node, reply, offset, gaps, parser))
  }
}
