/** The view: a snapshot of everything that one agent reports about its cluster. */
import type * as v from 'valibot'
import type { Info, RepairStatusAnswer } from '../../client/answers.js'
import type { ClusterAnswer, DoctorAnswer, MovesAnswer } from '../../client/change-answers.js'
import type { AnswerShape } from '../../client/question.js'
import { agentTime, ask } from './api.js'

export type Status = v.InferOutput<AnswerShape<'GET /v1/status'>>
export type NodeOfView = Status['nodes'][number]

export interface View {
  /** Epoch milliseconds by the clock of the agent. */
  readonly time: number
  readonly status: Status
  readonly doctor: DoctorAnswer
  readonly cluster: ClusterAnswer
  readonly moves: MovesAnswer
  readonly repair: RepairStatusAnswer
  /** The agent that reported this view. */
  readonly self: Info
  /** The agent's request statistics and network traffic. */
  readonly traffic: v.InferOutput<AnswerShape<'GET /v1/traffic'>>
  /** The API token's owner (null if no token is required) and roles. */
  readonly access: v.InferOutput<AnswerShape<'GET /v1/access'>>
}

/** Whether any node reports a data size, which a cluster without a data store never does. */
export function storesData({ status }: View): boolean {
  return status.nodes.some(({ load }) => load !== null)
}

export async function fetchView(): Promise<View> {
  const asked = ask('GET /v1/cluster', {})
  const [cluster, status, doctor, moves, repair, self, traffic, rights] = await Promise.all([
    asked,
    asked.then(({ keyspaces: [first] }) => statusFor(first?.name)),
    ask('GET /v1/doctor', {}),
    ask('GET /v1/moves', {}),
    ask('GET /v1/repair', {}),
    ask('GET /v1/info', {}),
    ask('GET /v1/traffic', {}),
    ask('GET /v1/access', {}),
  ])
  return {
    time: agentTime(),
    status,
    doctor,
    cluster,
    moves,
    repair,
    self,
    traffic,
    access: rights,
  }
}

/**
 * Fetches the status with effective ownership in a keyspace. Plain token ownership means little in
 * a cluster with several datacenters.
 */
function statusFor(keyspace = ''): Promise<Status> {
  if (keyspace === '') return ask('GET /v1/status', {})
  // The keyspace may have been dropped meanwhile.
  return ask('GET /v1/status', { keyspace }).catch(() => statusFor())
}
