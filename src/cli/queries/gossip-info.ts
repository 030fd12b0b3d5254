/** Implements `murmur gossipinfo`. */
import * as v from 'valibot'
import { at } from '../../base/assert.ts'
import { escapeDeep, escapeText } from '../../base/text/escape-text.ts'
import { command, msg } from '../../base/text/message.ts'
import { findMatchingNodes } from '../../gossip/member-status.ts'
import { callAgentWithBody, type ValidatedResponse } from '../client/api.ts'
import { resolveTargetUrl } from '../client/target.ts'
import type { CommandContext } from '../command-context.ts'
import { codedFailure } from '../failure.ts'
import { formatGossipInfo } from '../layout/gossip.ts'
import type { QueryOptions } from '../query-options.ts'
import { printResult } from './print-response.ts'

type GossipTable = ValidatedResponse<'GET /v1/gossip'>

export async function printGossipInfo(
  node: string | undefined,
  options: QueryOptions,
  context: CommandContext,
): Promise<void> {
  const all = await callAgentWithBody(resolveTargetUrl(options.api, context), 'GET /v1/gossip', {})
  const { body, data } = node === undefined ? all : selectMember(all, node)
  printResult(body, options.json ? [] : formatGossipInfo(escapeDeep(data)), options, context)
}

/** @throws {CommandFailure} unless exactly one member matches */
function selectMember({ body, data }: GossipTable, reference: string): GossipTable {
  const known = data.members.map((member, index) => {
    const isRingMember = member.gone !== null && (member.status?.state ?? 'left') !== 'left'
    return { ...member, index, isRingMember }
  })
  const [match, ...others] = findMatchingNodes(known, reference)
  const given = escapeText(reference)
  if (match === undefined)
    throw codedFailure(
      'node.unknown',
      `This agent has no gossip state of a node ${given}.`,
      msg`List the nodes with ${command('status')}.`,
    )
  if (others.length > 0) {
    const hostIds = escapeText([match, ...others].map(({ hostId }) => hostId).join(', '))
    const message = `${others.length + 1} nodes match ${given}: ${hostIds}.`
    throw codedFailure('node.ambiguous', message, 'Use a host ID instead.')
  }
  const raw = v.parse(v.looseObject({ members: v.array(v.unknown()) }), body)
  return {
    body: { ...raw, members: [raw.members[match.index]] },
    data: { ...data, members: [at(data.members, match.index)] },
  }
}
