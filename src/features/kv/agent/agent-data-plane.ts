/**
 * Interface of an agent's data plane, which serves either the embedded key-value store or an
 * external store in another process.
 */
import type { Service } from '../../../base/rpc.js'
import type { NodeCommand, NodeEvent } from '../../../cluster/node.js'
import type { StoreReplica } from '../core/repair/store-replica.js'
import type { Counter } from '../../../agent/system/counter.js'
import type { RepairNow } from '../core/repair/repair-now.js'
import type { KeyValue } from '../core/requests/key-value.js'
import type { Snapshots } from '../core/streaming/snapshots.js'
import type { LocalFindings } from '../../../agent/health/local-findings.js'

export interface AgentDataPlane {
  /** Reads and writes rows for clients. Absent with an external store. */
  readonly keyValue?: KeyValue
  /** Reads all rows of the cluster. Absent with an external store. */
  readonly snapshots?: Snapshots
  /**
   * Changes the streaming rate limit. Absent with an external store.
   * @param rate bytes per second, inbound and outbound; 0 for no limit
   */
  setStreamingRate?(rate: number): void
  /** Represents an external store in repair. Absent with the embedded store. */
  readonly externalStore?: StoreReplica
  /** Triggers repair ahead of its schedule. */
  readonly repairNow: RepairNow
  /**
   * The last epoch at which this node cleaned up the rows that it no longer owns; 0 if it never
   * has.
   */
  readonly cleanedEpoch: number
  /** Counter totals since the agent started. */
  readonly counters: readonly Counter[]
  /**
   * Attaches the data plane to a node and starts its background work.
   * @param command sends a command to that node
   */
  connect(command: (command: NodeCommand) => void, findings: LocalFindings): void
  handleEvent(event: NodeEvent): void
  /**
   * Registers a service that handles all RPC methods whose names start with `prefix` and a slash.
   */
  serve(prefix: string, service: Partial<Service>): void
  close(): Promise<void>
}
