/** Sends one request to every agent that takes requests for rows, and names those that do not respond. */
import { errorResponse } from '../../../agent/api/error-response.ts'
import type { HttpResponse } from '../../../agent/api/http-response.ts'
import type { AgentSources } from '../../../agent/feature.ts'
import { decodeBytes, type Codec } from '../../../base/wire/codec.ts'
import { errorMessage } from '../../../base/text/error-details.ts'
import type { Address, Millis } from '../../../base/machine.ts'
import { command, msg, setting } from '../../../base/text/message.ts'
import { compareNatural } from '../../../base/text/natural-order.ts'
import { toSentence } from '../../../base/text/sentence.ts'
import type { TopKeysResponse } from '../../../client/api/row-schemas.ts'
import { getStoreKinds } from '../../../cluster/changes/wire/streaming-metadata.ts'
import type { RingRecord } from '../../../cluster/record/record.ts'
import { isLiveMember } from '../../../gossip/member-status.ts'
import type { GossipView, MemberView } from '../../../gossip/view.ts'
import { listDownMembers } from '../../../reports/cluster-description.ts'

/** How long an agent may take to respond, beyond the time that the request itself needs. */
const RESPONSE_TIMEOUT_MS: Millis = 3000

type MissingAgent = TopKeysResponse['missing'][number]

/**
 * @param ask returns one agent's result. If it rejects, the agent is listed as missing.
 * @returns an error response if no agent has a result, since an empty report would look like no traffic
 */
export async function surveyAgents<T>(
  record: RingRecord,
  view: GossipView,
  ask: (agent: MemberView) => Promise<T>,
): Promise<{ readonly results: T[]; readonly missing: MissingAgent[] } | HttpResponse> {
  const storeKinds = getStoreKinds(view)
  const agents = view.members.filter((it) => isLiveMember(it) && storeKinds.get(it.hostId) === 'kv')
  if (agents.length === 0)
    return errorResponse(
      409,
      'kv.off',
      msg`No agent that is up runs with ${setting('kv')}.`,
      'Requests to an external store do not pass the agents, so measure them in that store.',
    )
  const results: T[] = []
  const failed: MissingAgent[] = []
  await Promise.all(
    agents.map((agent) =>
      ask(agent).then(
        (result) => results.push(result),
        (error: unknown) => {
          failed.push({ name: agent.name, why: errorMessage(error) })
        },
      ),
    ),
  )
  const [first] = failed
  if (results.length === 0 && first !== undefined)
    return errorResponse(
      503,
      'kv.unanswered',
      toSentence(`No agent reported its requests. For example, ${first.name}: ${first.why}`),
      msg`Retry, or run ${command('doctor')}.`,
    )
  const down = listDownMembers(record, view).map(({ name }) => ({ name, why: 'it is down' }))
  return { results, missing: [...down, ...failed].sort((a, b) => compareNatural(a.name, b.name)) }
}

interface AgentCall<T> {
  readonly method: string
  readonly body: Uint8Array
  readonly response: Codec<T>
  /** How long the agent works on the request. */
  readonly durationMs: Millis
}

export async function callPeer<T>(
  { features }: Pick<AgentSources, 'features'>,
  to: Address,
  { method, body, response, durationMs }: AgentCall<T>,
): Promise<T> {
  const rpc = features.states.find((state) => state.peerRpc)?.peerRpc
  const bytes = await rpc?.call(to, method, body, durationMs + RESPONSE_TIMEOUT_MS)
  const result = bytes && decodeBytes(response, bytes)
  if (result === undefined) throw new Error('it sent no valid response')
  return result
}
