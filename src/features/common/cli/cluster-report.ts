/**
 * The JSON inside the page of `murmur doctor --report`. The command writes it, and the page draws
 * it. The file is meant to be sent to others, so it holds only the fields that are named here.
 */
import type { MessagePart } from '../../../base/text/message.ts'
import type { NodeResponse } from '../../../client/api/response-schemas.ts'
import type { IncidentList } from './incident-list.ts'

/** The ID of the element that holds the JSON. */
export const REPORT_ELEMENT_ID = 'report'
/** What the built page has in place of the JSON. */
export const REPORT_PLACEHOLDER = '"REPORT_JSON"'

/** A part is null if it could not be read. `unread` then says why. */
export interface ClusterReport {
  /** ISO 8601, by the command's clock. */
  readonly time: string
  readonly cluster: string | null
  /** The name of the agent that was asked. */
  readonly agent: string | null
  readonly unread: readonly { readonly part: string; readonly why: string }[]
  readonly diagnosis: ReportedDiagnosis | null
  readonly history: IncidentList | null
  readonly members: readonly ReportedMember[] | null
  readonly ring: ReportedRing | null
  readonly clusterSettings: ReportedClusterSettings | null
  readonly gossipedSettings: ReportedGossipedSettings | null
}

export interface ReportedDiagnosis {
  readonly tone: 'ok' | 'warn' | 'bad'
  readonly headline: string
  readonly impact: string
  readonly tolerance: string
  /** That of the headline comes first. */
  readonly problems: readonly ReportedProblem[]
}

/** Findings that have the same remedy. */
interface ReportedProblem {
  readonly findings: readonly {
    readonly code: string
    readonly grave: boolean
    readonly what: string
  }[]
  readonly impact: string
  readonly steps: readonly {
    readonly says: string
    readonly saysParts?: readonly MessagePart[] | undefined
    readonly argv?: readonly string[] | undefined
  }[]
  /** The finding whose section of the runbook has the procedure. */
  readonly code: string
}

export interface ReportedMember extends Pick<
  NodeResponse,
  'hostId' | 'name' | 'address' | 'dc' | 'rack' | 'liveness' | 'unknown' | 'state' | 'standby'
> {
  readonly version: string | null
  readonly ownership: number | null
  readonly fairShare: number | null
}

export interface ReportedRing {
  readonly epoch: number | null
  readonly rangeCount: number
  readonly rebalanceThreshold: number | null
  /** The host IDs of the primary replicas, which `arcs` refers to by index. */
  readonly owners: readonly string[]
  /** Where each arc ends, as a fraction of a turn, and its owner. It starts where the last ended. */
  readonly arcs: readonly (readonly [end: number, owner: number])[]
}

export interface ReportedClusterSettings {
  readonly changed: readonly {
    readonly name: string
    readonly value: string
    readonly default: string
  }[]
  /** The names of the application's settings. */
  readonly withheld: readonly string[]
}

export interface ReportedGossipedSettings {
  readonly changed: readonly {
    readonly name: string
    readonly value: string
    readonly nodes: readonly string[]
  }[]
  /** The members whose settings have not arrived. */
  readonly unknown: readonly string[]
}
