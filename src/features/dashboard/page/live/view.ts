/** The view: a snapshot of everything that one agent reports about its cluster. */
import type * as v from 'valibot'
import type { InfoResponse, RepairStatusResponse } from '../../../../client/api/response-schemas.ts'
import type {
  ClusterResponse,
  DoctorResponse,
  MovesResponse,
} from '../../../../client/api/change-schemas.ts'
import type { ResponseSchema } from '../../../../client/api/route-types.ts'
import { getAgentTime, callApi } from './api.ts'

export type Status = v.InferOutput<ResponseSchema<'GET /v1/status'>>
export type ViewNode = Status['nodes'][number]

export interface DashboardView {
  /** Epoch milliseconds by the clock of the agent. */
  readonly time: number
  /** Its `nodes` include no application host. */
  readonly status: Status
  readonly doctor: DoctorResponse
  readonly cluster: ClusterResponse
  readonly moves: MovesResponse
  readonly repair: RepairStatusResponse
  /** The agent that reported this view. */
  readonly self: InfoResponse
  /** The agent's request statistics and network traffic. */
  readonly traffic: v.InferOutput<ResponseSchema<'GET /v1/traffic'>>
  /** The API token's owner (null if no token is required) and roles. */
  readonly access: v.InferOutput<ResponseSchema<'GET /v1/access'>>
}

/** This long after its start, an agent has found all members and knows their state. */
export const STARTUP_MS = 15_000

/** Whether any node reports a data size, which a cluster without a data store never does. */
export function storesData({ status }: DashboardView): boolean {
  return status.nodes.some(({ load }) => load !== null)
}

/** A replica publishes no rate until it has served a request. Null if the node serves none. */
export function getRequestRate({
  requestRate,
  liveness,
  load,
  store,
}: Pick<ViewNode, 'requestRate' | 'liveness' | 'load' | 'store'>): number | null {
  return requestRate ?? (liveness === 'down' || load === null || store ? null : 0)
}

export async function fetchView(): Promise<DashboardView> {
  const [cluster, status, doctor, moves, repair, self, traffic, access] = await Promise.all([
    callApi('GET /v1/cluster', {}),
    callApi('GET /v1/status', {}),
    callApi('GET /v1/doctor', {}),
    callApi('GET /v1/moves', {}),
    callApi('GET /v1/repair', {}),
    callApi('GET /v1/info', {}),
    callApi('GET /v1/traffic', {}),
    callApi('GET /v1/access', {}),
  ])
  return {
    time: getAgentTime(),
    status: { ...status, nodes: status.nodes.filter(({ applicationHost }) => !applicationHost) },
    doctor,
    cluster,
    moves,
    repair,
    self,
    traffic,
    access,
  }
}
