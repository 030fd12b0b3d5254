/**
 * The protocols as state machines without I/O, for a host with its own transport, storage or clock.
 * `Gossip` is membership alone; `Node` adds the ring and locks. `Driver` runs either in real time.
 *
 * @module murmuration-cluster/core
 */
export { NEVER } from '../base/machine.js'
export type {
  Address,
  Channel as TransportKind,
  Effect,
  Machine,
  Millis,
  StreamCloseReason,
  Ticket,
} from '../base/machine.js'
export { Random } from '../base/random.js'
export { Driver } from '../agent/driver.js'
export type { EffectHandlers } from '../agent/driver.js'

export { Gossip } from '../gossip/gossip.js'
export type { GossipOptions } from '../gossip/gossip.js'
export type { GossipCommand } from '../gossip/command.js'
export type { Accuser, GossipEvent } from '../gossip/event.js'
export type { HostId, Identity } from '../gossip/identity.js'
export type { MemberRole } from '../gossip/role.js'
export { createGossipSettings, gossipSettings } from '../gossip/settings.js'
export type { GossipSettings, Profile } from '../gossip/settings.js'
export type { Evidence, GossipView, Liveness, MemberView } from '../gossip/view.js'
export type { MetadataEntryView, SeedView } from '../gossip/view.js'

export { Node } from '../node/node.js'
export type { NodeCommand, NodeEvent } from '../node/node.js'
export type { NodeOptions } from '../node/node-components.js'
export type { Keyspace } from '../cluster/keyspace.js'
export type { Endpoint, Endpoints } from '../reports/endpoints.js'
export type { RingClash, RingNode, RingStatus } from '../reports/ring-status.js'
export type { NodeState } from '../base/node-counts.js'
export type { ClusterStatus, NodeStatus } from '../reports/status.js'
export type { Waiting } from '../reports/waiting.js'

export { resolveSettings, withDefaults } from '../base/settings.js'
export type {
  Setting,
  SettingDeclarations,
  SettingProblem,
  SettingValues,
} from '../base/settings.js'
