/**
 * What an operator can ask for, and the state in which that is judged.
 *
 * The kinds and fields are those of the API, so they are frozen: `found` bootstraps a ring, `intend`
 * submits a change request, and `bar` is the highest allowed imbalance.
 */
import type { RingChange } from '../cluster/change-request.ts'
import type { EncodedRecord } from '../cluster/record/record-codec.ts'
import type { GossipView, MemberView } from '../gossip/view.ts'
import type { Finding } from '../reports/finding.ts'
import type { MemberSettings } from '../reports/member-settings.ts'
import type { RingView } from '../reports/ring-view.ts'

export interface ChangeFlags {
  /** Only preview the change. */
  readonly dry?: boolean | undefined
  /** Also succeed if the change is done or in progress. */
  readonly ifNeeded?: boolean | undefined
  readonly acceptDataLoss?: boolean | undefined
  /** The digest of the record that must still be current. */
  readonly ifRecord?: string | undefined
  /** The forecast that must still hold, as a preview named it. */
  readonly ifForecast?: string | undefined
}

/** A change of the ring that identifies nodes by name, host ID or address. */
export type NamedChange = ChangeFlags &
  Readonly<
    | {
        kind: 'leave'
        node?: string | undefined
        nodes?: readonly string[] | undefined
        to?: string | undefined
        force: boolean
      }
    | { kind: 'remove'; nodes: readonly string[]; acceptDataLoss: boolean }
    | { kind: 'replace'; node: string; by: string; acceptDataLoss: boolean }
    | { kind: 'rebalance'; bar: number }
    | { kind: 'reweight'; node: string; weight: number }
    | { kind: 'cancel'; id: string }
    | { kind: 'create' | 'alter'; keyspace: string; replication: Readonly<Record<string, unknown>> }
    | { kind: 'drop'; keyspace: string }
    | { kind: 'configure'; name: string; value: string }
    | { kind: 'upgrade'; features?: number | undefined }
  >

export type OperatorRequest =
  | NamedChange
  | Readonly<
      | { kind: 'found'; ifNeeded?: boolean | undefined; ignoreSilentSeeds?: boolean | undefined }
      | { kind: 'forget'; node: string }
      | { kind: 'intend'; change: RingChange; acceptDataLoss?: boolean | undefined }
      | {
          kind: 'removeDatacenters'
          datacenters: readonly string[]
          alsoRemove: readonly string[]
          acceptDataLoss: boolean
          dry: boolean
        }
    >

export type RequestOf<Kind> = Extract<OperatorRequest, { readonly kind: Kind }>

/** What the agent that receives a request knows at that moment. */
export interface ClusterState {
  readonly view: GossipView
  readonly ring: RingView
  readonly current: EncodedRecord | undefined
  /** Why this agent has not joined an existing ring, if that is so. */
  readonly notInRing?: Finding | undefined
  /** The epoch that a quorum of the voters has confirmed as the latest during this request. */
  readonly confirmedEpoch?: number | undefined
  /** Parses the settings that a member gossips. */
  readonly findSettings: (member: MemberView) => MemberSettings | undefined
}

/** The state of an agent that has a ring. */
export type StateInRing = ClusterState & { readonly current: EncodedRecord }
