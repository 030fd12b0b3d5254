/** Asks the other agents, a few dozen at a time, each over a connection that is closed afterwards. */
import type { Host } from '../../../agent/feature.ts'
import { decodeBytes, type Codec } from '../../../base/wire/codec.ts'
import { errorMessage } from '../../../base/text/error-details.ts'
import type { Millis } from '../../../base/machine.ts'
import { RpcError, UNKNOWN_SERVICE_CODE } from '../../../base/rpc.ts'
import type { HistoryResponse } from '../../../client/api/history-schemas.ts'
import { isLiveMember } from '../../../gossip/member-status.ts'
import { isFailedGossipOnly } from '../../../gossip/gossip-only.ts'
import type { GossipView, MemberView } from '../../../gossip/view.ts'
import { listDownMembers } from '../../../reports/cluster-description.ts'
import { createNodeRpc, type RpcHost } from '../../common/agent/rpc/node-rpc.ts'

const CONCURRENT_CALLS = 32
export const CALL_TIMEOUT_MS: Millis = 3000

export type SurveyHost = RpcHost & Pick<Host, 'clock' | 'scope'>

/** A member without a result. */
export type AbsentMember = HistoryResponse['missing'][number]

const REASONS = {
  down: 'down',
  'gossip-only': 'gossip only',
  older: 'older version',
  unasked: 'not asked in time',
  restarted: 'restarted meanwhile',
  unread: 'could not read its files',
}

export function describeAbsence(
  { name, hostId }: Pick<MemberView, 'name' | 'hostId'>,
  code: keyof typeof REASONS,
): AbsentMember {
  return { name, hostId, code, why: REASONS[code] }
}

/** Returns the other agents that are running, and the members that cannot be asked. */
export function listPeers({ node }: Pick<Host, 'node'>, view: GossipView) {
  const others = view.members.filter(({ self }) => !self)
  const live = others.filter(isLiveMember)
  const record = node.record?.record
  const down = new Map(
    [
      ...(record === undefined ? [] : listDownMembers(record, view)),
      ...others.filter((it) => it.liveness === 'down' && !it.gone && !isFailedGossipOnly(it)),
    ].map((member) => [member.hostId, describeAbsence(member, 'down')]),
  )
  const gossipOnly = live.filter(({ role }) => role === 'gossip-only')
  return {
    peers: live.filter(({ role }) => role !== 'gossip-only'),
    absent: [...down.values(), ...gossipOnly.map((it) => describeAbsence(it, 'gossip-only'))],
  }
}

/** Sends a request over the connection to one member. */
export type MemberCall = <T>(method: string, body: Uint8Array, response: Codec<T>) => Promise<T>

/**
 * @param isOver once it holds, the remaining members are not asked
 * @returns the members for which `ask` failed or did not run
 */
export async function surveyMembers(
  host: SurveyHost,
  members: readonly MemberView[],
  isOver: () => boolean,
  ask: (member: MemberView, call: MemberCall) => Promise<void>,
): Promise<AbsentMember[]> {
  const absent: AbsentMember[] = []
  const askOne = async (member: MemberView): Promise<void> => {
    const rpc = createNodeRpc(host)
    try {
      await ask(member, async (method, body, response) => {
        const bytes = await rpc.ask(member.address, method, body, { timeout: CALL_TIMEOUT_MS })
        const result = decodeBytes(response, bytes)
        if (result === undefined) throw new Error('it sent no valid response')
        return result
      })
    } catch (error) {
      const { name, hostId } = member
      absent.push(
        error instanceof RpcError && error.code === UNKNOWN_SERVICE_CODE
          ? describeAbsence(member, 'older')
          : { name, hostId, code: 'silent', why: errorMessage(error) },
      )
    } finally {
      await rpc.close()
    }
  }
  // Suspects are last, so that their timeouts do not use up the time of the others.
  const remaining = members
    .toSorted((a, b) => Number(a.liveness !== 'up') - Number(b.liveness !== 'up'))
    .values()
  const work = async (): Promise<void> => {
    for (const member of remaining)
      if (isOver() || host.scope.isClosed) absent.push(describeAbsence(member, 'unasked'))
      else await askOne(member)
  }
  await Promise.all(Array.from({ length: CONCURRENT_CALLS }, work))
  return absent
}
