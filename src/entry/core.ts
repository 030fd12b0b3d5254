/**
 * The protocols as state machines without I/O, for a host with its own transport, storage or clock.
 * `Gossip` is membership alone; `Node` adds the ring and locks. `Driver` runs either in real time.
 *
 * @module murmuration-cluster/core
 */
export { NEVER } from '../base/machine.ts'
export type {
  Address,
  Channel as TransportKind,
  Effect,
  Machine,
  Millis,
  StreamCloseReason,
  Ticket,
} from '../base/machine.ts'
export { Random } from '../base/random.ts'
export { Driver } from '../agent/driver.ts'
export type { EffectHandlers } from '../agent/driver.ts'

export { Gossip } from '../gossip/gossip.ts'
export type { GossipOptions } from '../gossip/gossip.ts'
export type { GossipCommand } from '../gossip/command.ts'
export type { Accuser, GossipEvent } from '../gossip/event.ts'
export type { HostId, Identity } from '../gossip/identity.ts'
export type { MemberRole } from '../gossip/role.ts'
export { createGossipSettings, gossipSettings } from '../gossip/settings.ts'
export type { GossipSettings, Profile } from '../gossip/settings.ts'
export type { Evidence, GossipView, Liveness, MemberView } from '../gossip/view.ts'
export type { MetadataEntryView, SeedView } from '../gossip/view.ts'

export { Node } from '../node/node.ts'
export type { NodeCommand, NodeEvent } from '../node/node.ts'
export type { NodeOptions } from '../node/node-components.ts'
export type { Keyspace } from '../cluster/keyspace.ts'
export type { Endpoint, Endpoints } from '../reports/endpoints.ts'
export type { RingClash, RingNode, RingStatus } from '../reports/ring-status.ts'
export type { NodeState } from '../base/node-counts.ts'
export type { ClusterStatus, NodeStatus } from '../reports/status.ts'
export type { Waiting } from '../reports/waiting.ts'

export { resolveSettings, withDefaults } from '../base/settings/settings.ts'
export type {
  Setting,
  SettingDeclarations,
  SettingProblem,
  SettingValues,
} from '../base/settings/settings.ts'
