/**
 * Serializes and restores a node's complete state. The restored node produces the same effects for
 * the same inputs. Every recording starts with such a snapshot.
 */
import { LinkedQueue } from '../base/linked-queue.js'
import { Random } from '../base/random.js'
import { revive } from '../base/revival.js'
import { snapshot, type Classes } from '../base/snapshot.js'
import { Counters } from '../gossip/counters.js'
import { Crashes } from '../gossip/detector/crashes.js'
import { FailureDetector, Suspicions } from '../gossip/detector/failure-detector.js'
import { FactKeeper } from '../gossip/dissemination/facts.js'
import { MessageSender, RumorWriter } from '../gossip/dissemination/message-sender.js'
import { Allowance, GossipRounds, Rumors } from '../gossip/dissemination/rumors.js'
import { Sync } from '../gossip/dissemination/sync.js'
import { Gossip } from '../gossip/gossip.js'
import { Life } from '../gossip/membership/life.js'
import { Reconnect } from '../gossip/membership/reconnect.js'
import { Roster } from '../gossip/membership/roster.js'
import { Seeds } from '../gossip/membership/seeds.js'
import { Outbox } from '../gossip/outbox.js'
import { Contacts } from '../gossip/probes/contacts.js'
import { Edges } from '../gossip/probes/edges.js'
import { Health, Isolation } from '../gossip/probes/health.js'
import { Lines } from '../gossip/probes/lines.js'
import { Accrual, Window } from '../gossip/probes/phi.js'
import { Prober } from '../gossip/probes/prober.js'
import { Rotation } from '../gossip/probes/rotation.js'
import { RoundTrips } from '../gossip/probes/round-trip.js'
import { Watch } from '../gossip/probes/watch.js'
import { Clocks } from '../gossip/table/clocks.js'
import { Counts } from '../gossip/table/counts.js'
import { EvidenceLog } from '../gossip/table/evidence.js'
import { MemberStore } from '../gossip/table/member-store.js'
import { Members } from '../gossip/table/members.js'
import { Missing } from '../gossip/table/missing.js'
import { Pages } from '../gossip/table/pages.js'
import { RefusedMembers } from '../gossip/table/refused-members.js'
import { Page, Rows } from '../gossip/table/rows.js'
import { Strangers } from '../gossip/table/strangers.js'
import { Slots, TagIndex } from '../gossip/table/tag-index.js'
import { Tombstones } from '../gossip/table/tombstones.js'
import { WallTime } from '../gossip/table/wall-time.js'
import { ClusterIdentity } from '../gossip/wire/cluster-identity.js'
import { Asking } from '../base/timers.js'
import { Chain } from './changes/chain.js'
import { JoinRule } from './changes/join-rule.js'
import { ObservedDecisions } from './changes/observed-decisions.js'
import { PresumedDownStore } from './changes/presumed-down.js'
import { RingEvidence } from './changes/ring-evidence.js'
import { Downtime } from './downtime.js'
import { Founding } from './changes/founding.js'
import { Learner } from './changes/learner.js'
import { RecordLog } from './changes/log.js'
import { Proposals, Proposer } from './changes/proposals.js'
import { RingVoter, VoteMemory } from './changes/voter.js'
import { Requests } from './changes/requests.js'
import { Rules } from './changes/rules.js'
import { Claims, LockHolders, Lease } from './locks/claims.js'
import { ConfigurationProbe } from './locks/configuration-probe.js'
import { Fragments } from './locks/fragments.js'
import { LockOutbox } from './locks/lock-outbox.js'
import { Locks, Queries } from './locks/locks.js'
import { Texts } from './locks/texts.js'
import { Queues, Readers, Registers, Sessions, TextTurns, Voter } from './locks/voter.js'
import { MovedRows } from './changes/copies.js'
import { Node } from './node.js'
import { Peers } from './peers.js'
import { RingOutbox, StoredFact } from './ring-outbox.js'

/** All classes that occur in a node's state. `snapshot` reports any class that is missing here. */
export const nodeClasses: Classes = {
  Accrual,
  Allowance,
  Asking,
  Chain,
  Claims,
  Clocks,
  ClusterIdentity,
  ConfigurationProbe,
  Contacts,
  Counters,
  Counts,
  Downtime,
  Crashes,
  Edges,
  EvidenceLog,
  FactKeeper,
  FailureDetector,
  Founding,
  Fragments,
  Gossip,
  Health,
  Isolation,
  JoinRule,
  Learner,
  Lease,
  Life,
  Lines,
  LinkedQueue,
  LockHolders,
  LockOutbox,
  Locks,
  Members,
  MemberStore,
  MessageSender,
  Missing,
  MovedRows,
  Node,
  ObservedDecisions,
  Outbox,
  Page,
  Pages,
  Peers,
  PresumedDownStore,
  Prober,
  Proposals,
  Proposer,
  Queries,
  Queues,
  Random,
  Readers,
  Reconnect,
  RecordLog,
  RefusedMembers,
  Registers,
  Requests,
  RingEvidence,
  RingOutbox,
  RingVoter,
  Roster,
  Rotation,
  GossipRounds,
  RoundTrips,
  Rows,
  Rules,
  Rumors,
  RumorWriter,
  Seeds,
  Sessions,
  Slots,
  StoredFact,
  Strangers,
  Suspicions,
  Sync,
  TagIndex,
  Texts,
  TextTurns,
  Tombstones,
  VoteMemory,
  Voter,
  WallTime,
  Watch,
  Window,
}

export function snapshotOf(node: Node): Uint8Array {
  return snapshot(node, nodeClasses)
}

/** Returns undefined if the bytes are not a node snapshot from this release. */
export function nodeFrom(bytes: Uint8Array): Node | undefined {
  const revived = revive(bytes, nodeClasses)
  return revived.kind === 'revived' && revived.root instanceof Node ? revived.root : undefined
}
