/**
 * What each event means, for docs/api.md. The type requires every event and each of its fields.
 * Agents do not load this file. Run `npm run regenerate -- references` after a change.
 */
import type { EventDetails, EventName } from './events.ts'

interface EventDescription<Details> {
  /** "The node" is the one that the event is about, and "the agent" the one that reports it. */
  readonly meaning: string
  /** A note on each field, or '' if its name says enough. */
  readonly fields: Readonly<Record<keyof Details, string>>
}

export const EVENT_DESCRIPTIONS: {
  readonly [Name in EventName]: EventDescription<EventDetails[Name]>
} = {
  'member.up': {
    meaning: 'The node is up. An agent also reports itself',
    fields: { address: '', generation: '', incarnation: '' },
  },
  'member.suspect': {
    meaning: 'The node is suspected',
    fields: { address: '', generation: '', by: 'the node that suspects it' },
  },
  'member.refuted': {
    meaning: 'The node has refuted a suspicion',
    fields: { address: '', generation: '', incarnation: '' },
  },
  'member.down': {
    meaning: 'The node is down',
    fields: {
      address: '',
      generation: '',
      by: 'who suspected it, each with a `phi` that is only informative',
    },
  },
  'member.left': {
    meaning:
      'The node has left, or was a gossip-only member and is now forgotten. A new agent also ' +
      'reports earlier departures',
    fields: { address: '', generation: '' },
  },
  'member.removed': {
    meaning: 'The node was banned. A new agent also reports earlier bans',
    fields: { address: '', generation: '', as: '`removed` or `replaced`' },
  },
  'member.refused': {
    meaning: 'The node is ignored, because its clock is over a year ahead',
    fields: { address: '', generation: '', ahead: 'ms' },
  },
  'member.facts': {
    meaning: "The node's metadata has changed",
    fields: { address: '', generation: '', keys: '' },
  },
  'members.full': {
    meaning: 'The node is rejected, because an agent already has `maxMembers` members',
    fields: {
      address: '',
      generation: '',
      membersMax: '',
      rejectedBy: 'that agent, if it is another one',
    },
  },
  'view.changed': {
    meaning: 'The set of live members has changed. Changes in quick succession are reported as one',
    fields: { size: '', joined: '', gone: '' },
  },
  'cut.detected': {
    meaning: 'Several nodes have failed together',
    fields: { cut: 'an ID', members: '' },
  },
  'name.conflict': { meaning: 'Two nodes use the same name', fields: { name: '', hostIds: '' } },
  'address.conflict': {
    meaning: 'Two nodes use the same address',
    fields: { address: '', hostIds: '' },
  },
  'identity.conflict': {
    meaning: "Another agent uses this agent's host ID",
    fields: { address: '', generation: '' },
  },
  'clock.differs': {
    meaning: "The node's clock differs from that of the majority",
    fields: { ahead: 'ms' },
  },
  'clock.agrees': { meaning: "The node's clock is correct again", fields: {} },
  'service.up': {
    meaning: 'A service instance is up',
    fields: { service: '', serviceId: '', address: '' },
  },
  'service.down': {
    meaning: 'A service instance is no longer up',
    fields: {
      service: '',
      serviceId: '',
      address: '',
      state: '',
      words: 'the output of its check',
      isAgentText: "true if `words` is the agent's own reason",
    },
  },
  'database.primary': {
    meaning: 'Patroni has changed the primary',
    fields: { namespace: '', database: '', primary: '', before: '', since: '', silentSince: '' },
  },
  'agent.ready': {
    meaning: 'The agent has started',
    fields: { address: '', api: '', generation: '', pid: '', millis: '' },
  },
  'agent.configured': {
    meaning: 'A setting of this agent has changed, until it restarts',
    fields: { setting: '', value: '' },
  },
  'agent.stopping': {
    meaning: 'The agent begins to stop',
    fields: { how: '`leave`, `drain` or `now`' },
  },
  'agent.stopped': { meaning: 'The agent has stopped', fields: { how: '' } },
  'gossip.started': { meaning: 'The agent has started to gossip', fields: { generation: '' } },
  'self.reborn': {
    meaning: 'The agent has rejoined after peers considered it gone',
    fields: { generation: '' },
  },
  'self.left': { meaning: 'The agent has announced its departure', fields: { drained: '' } },
  'self.banned': { meaning: 'The agent was removed or replaced, and stops', fields: { as: '' } },
  'health.changed': {
    meaning: "The agent's local health score has changed",
    fields: { score: '' },
  },
  'node.stalled': { meaning: "The agent's process has paused", fields: { millis: '' } },
  'store.failed': { meaning: 'A disk write of the agent has failed', fields: { key: '' } },
  'address.shut': { meaning: 'The agent has lost a listening socket', fields: { address: '' } },
  'address.opened': { meaning: 'The agent has reopened it', fields: { address: '' } },
  'seed.joined': { meaning: 'A seed has responded', fields: { address: '' } },
  'seed.silent': { meaning: 'A seed does not respond', fields: { address: '', tries: '' } },
  'seed.departed': {
    meaning: 'The last seed has left the ring',
    fields: { seeds: '', reason: '' },
  },
  'seed.unresolvable': {
    meaning: 'The name of a seed does not resolve',
    fields: { seed: '', problem: '' },
  },
  'cluster.foreign': {
    meaning: 'The agent has met a node of another cluster',
    fields: { address: '', cluster: '', clusterId: '', own: '', ownId: '' },
  },
  'key.unknown': {
    meaning: 'The agent and a peer have different keys',
    fields: { address: '', key: '' },
  },
  'log.dropped': {
    meaning: 'The agent has dropped log lines, because the reader was too slow',
    fields: { lines: '' },
  },
  'operator.acted': {
    meaning: 'An API token has requested a change',
    fields: { by: '', request: '', requestId: '', status: '', wish: 'the start of the body' },
  },
  'command.refused': {
    meaning: 'The agent has rejected a command',
    fields: { command: '', reason: '', steps: '' },
  },
  'lock.lost': {
    meaning: 'A lease of the agent has expired',
    fields: { name: '', token: '', why: '' },
  },
  'ring.founded': {
    meaning: 'The agent has taken part in bootstrapping the ring',
    fields: { clusterId: '', members: '' },
  },
  'ring.changed': {
    meaning: 'The agent has applied a ring record',
    fields: {
      epoch: '',
      digest: '',
      why: '',
      moves: 'the movements that it starts, advances or ends',
    },
  },
  'ring.configured': {
    meaning: 'Application settings have changed',
    fields: { epoch: '', names: '' },
  },
  'ring.intended': {
    meaning: 'The agent has submitted a change request',
    fields: { intent: 'its ID', wish: 'its kind' },
  },
  'ring.withdrawn': {
    meaning:
      'A request of the agent was withdrawn, superseded or rolled back, or its decommission request was refused. Also, a pending removal ended because the agent that had accepted it was decommissioned',
    fields: { wish: '', code: '', reason: '', steps: '' },
  },
  'ring.refused': {
    meaning: 'The agent cannot bootstrap, join or replace',
    fields: { wish: '', reason: '', steps: '' },
  },
  'ring.proposed': {
    meaning: 'The agent has proposed a record',
    fields: { epoch: '', round: '', why: '' },
  },
  'ring.lost': { meaning: 'That proposal has failed', fields: { epoch: '', reason: '' } },
  'ring.voted': {
    meaning:
      'The agent has computed a proposed record itself and has no objection, or has accepted it',
    fields: { epoch: '', digest: '', proposer: '', vote: '`verified` or `accepted`' },
  },
  'ring.copy': {
    meaning: 'The agent must stream ranges',
    fields: { move: '', epoch: '', ranges: '' },
  },
  'ring.streamed': {
    meaning: "The agent's built-in store has received all ranges of a movement",
    fields: { move: '', sources: 'each with `name`, `hostId` and `bytes`' },
  },
  'ring.drop': {
    meaning: 'The agent may delete ranges',
    fields: { epoch: '', ranges: '', keyspaces: '', dropped: '' },
  },
  'ring.served': {
    meaning: "The agent's external store has reported the epoch that it serves",
    fields: { epoch: '' },
  },
  'ring.decommissioned': { meaning: 'The agent has left the ring', fields: { epoch: '' } },
  'ring.frozen': {
    meaning: 'A change is pending, but the ring voters have no quorum',
    fields: { epoch: '', present: '', needed: '' },
  },
  'ring.thawed': { meaning: 'The quorum is restored', fields: { epoch: '' } },
  'ring.laggards': {
    meaning: 'The ring proceeds without some members',
    fields: { epoch: '', hostIds: '' },
  },
  'ring.outgrown': {
    meaning: "The ring's feature level is too high for this version",
    fields: { epoch: '', features: '', understood: 'the highest supported level', reason: '' },
  },
  'ring.unreadable': { meaning: 'A record cannot be decoded', fields: { epoch: '', reason: '' } },
  'ring.doubted': {
    meaning: 'Too few voters confirm a record',
    fields: { epoch: '', digest: '', by: '', confirmed: '', needed: '' },
  },
  'ring.muted': { meaning: 'The agent no longer votes on ring changes', fields: { reason: '' } },
  'ring.conflict': {
    meaning: 'The agent has seen two records for one epoch',
    fields: { epoch: '', own: '', other: '', by: '' },
  },
  'ring.dissolved': {
    meaning: 'The ephemeral agent leaves its ring for an older one',
    fields: { clusterId: '', into: '' },
  },
  'ring.foreign': {
    meaning: 'The agent has met another ring',
    fields: { clusterId: '', own: '', by: '' },
  },
  'ring.recalled': {
    meaning: 'The agent has fetched older records from peers',
    fields: { oldest: '', records: '' },
  },
}
