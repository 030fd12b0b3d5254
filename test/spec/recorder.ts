/**
 * Runs the lock simulator and records what the real classes do to one lock as steps of locks.pml.
 *
 * It wraps their methods, private ones included, so it must be loaded in a bundle of its own. Some
 * steps count only in hindsight, such as a reply that arrives in time or a write that finishes.
 * They are recorded as tentative where they happen, and confirmed once something depends on them.
 */
/* oxlint-disable typescript/dot-notation -- index notation reaches private members, with types */
import { assertDefined } from '../../src/base/assert.ts'
import { LockProposer } from '../../src/locks/proposer.ts'
import { Lease } from '../../src/locks/lease.ts'
import type { LockBodyByKind } from '../../src/locks/lock-message.ts'
import type { LockValue, SessionId } from '../../src/locks/lock.ts'
import { LockAcceptor } from '../../src/locks/acceptor.ts'
import { majority, type LockVoters } from '../../src/cluster/record/record.ts'
import type { HostId } from '../../src/gossip/identity.ts'
import type { Violation } from '../../simulations/checkers/check.ts'
import { toMicros } from '../../simulations/engine/clock.ts'
import { VoterConfigurations } from '../../simulations/swarm/locks/simulated-parts/voter-configurations.ts'
import { generateLockScenario } from '../../simulations/swarm/locks/generators/generate-lock-scenario.ts'
import { runLockScenario } from '../../simulations/swarm/locks/lock-run.ts'
import { hasAccurateClocks, hasNoStaleDisks } from '../../simulations/swarm/locks/lock-scenario.ts'
import {
  LockWorld,
  type VirtualLockHost,
} from '../../simulations/swarm/locks/simulated-parts/lock-world.ts'
import { REQUEST_SLOTS, TRANSFER_SLOTS, type Operation, type Step } from './steps.ts'

const LOCK = 'lock 1'
/** PROPOSERS of trace.pml. Agent n has the leases n + 1, n + 1 + AGENTS, and so on. */
const AGENTS = 7

/**
 * A recorded `Step`, which is left out of the trace unless it is confirmed. `position` is its index
 * in the recording.
 */
interface Entry {
  readonly op: Operation
  x: number
  y: number
  z: number
  readonly at: number
  readonly position: number
  isConfirmed: boolean
  /** Steps that were placed directly after this one in hindsight. */
  readonly followers: Step[]
}

/** An accept request. It occupies a slot of `inFlight` until its last delivery. */
interface Proposal {
  readonly sent: Entry
  readonly deliveries: Entry[]
  readonly lastDeliveryTo: Map<HostId, Entry>
}

/**
 * An agent's state, in the numbering that the specification uses for records, configurations and
 * leases.
 */
interface Agent {
  readonly index: number
  record: number
  config: number
  lease: number
  hasStarted: boolean
  /** The steps since the last restart that may have written the register to disk. */
  writes: { readonly acceptedAt: number; readonly entry: Entry }[]
  startVoting?: Entry
  proposal?: Proposal
}

class Recording {
  world: LockWorld | undefined
  readonly entries: Entry[] = []
  /** The number in the specification of each ring record. */
  readonly records = new Map<LockVoters, number>()
  readonly leases = new Map<string, number>()
  readonly proposals = new Map<string, Proposal>()
  readonly allProposals: Proposal[] = []
  readonly replies = new Map<string, Entry>()
  readonly renewals = new Map<string, { readonly entry: Entry; readonly votesFrom: number }>()
  readonly revocations = new Map<SessionId, Entry>()
  readonly sentStates = new Map<string, Entry>()
  readonly receivedStates = new Map<object | undefined, Entry>()
  transfers = 0
  /** The newest ring record. */
  private ring = 0
  /** By host ID. An ephemeral agent gets new IDs, and keeps its index. */
  private readonly indexes = new Map<HostId, number>()
  private readonly agents: Agent[] = Array.from({ length: AGENTS }, (_, index) => {
    return { index, record: 0, config: 0, lease: index + 1, hasStarted: false, writes: [] }
  })

  add(op: Operation, x = 0, y = 0, z = 0): Entry {
    const at = this.world?.now ?? 0
    const position = this.entries.length
    const entry = { op, x, y, z, at, position, isConfirmed: true, followers: [] }
    this.entries.push(entry)
    return entry
  }

  addTentative(op: Operation, x = 0, y = 0): Entry {
    return Object.assign(this.add(op, x, y), { isConfirmed: false })
  }

  get hosts(): readonly VirtualLockHost[] {
    return assertDefined(this.world, 'a started world').hosts
  }

  getAgent(hostId: HostId): Agent {
    const index = this.indexes.get(hostId) ?? this.hosts.findIndex((h) => h.hostId === hostId)
    this.indexes.set(hostId, index)
    return assertDefined(this.agents[index], 'an agent')
  }

  toBitSet(hostIds: readonly HostId[]): number {
    return hostIds.reduce((set, hostId) => set | (1 << this.getAgent(hostId).index), 0)
  }

  toValue({ holder }: LockValue): number {
    return holder === null ? 0 : assertDefined(this.leases.get(leaseKey(holder.session)), 'a lease')
  }

  addRecord(configuration: LockVoters, isEphemeral = false): void {
    const members = this.toBitSet(configuration.voters)
    if (this.records.size === 0) this.add('start', members)
    else if (configuration.began === configuration.since) {
      this.ring = 2 * (Math.ceil(this.ring / 2) + 1)
      this.add('recover', members, Number(isEphemeral))
    } else {
      this.ring++
      this.add(
        configuration.before.length > 0 ? 'startReconfiguration' : 'endReconfiguration',
        members,
      )
    }
    this.records.set(configuration, this.ring)
  }

  endLease(agent: Agent, isRestart: boolean): void {
    this.add('endLease', agent.index, Number(isRestart))
    agent.lease += AGENTS
  }

  /** A paused process has not noticed yet that its lease has expired. Returns whether it has. */
  endLeaseIfExpired({ node, clock, hostId }: VirtualLockHost): boolean {
    const uptime = clock.at(toMicros(assertDefined(this.world, 'a started world').now))
    const isExpired = node?.locks['proposer']['lease'].hasExpired(node.clock.read(uptime)) === true
    if (isExpired) this.endLease(this.getAgent(hostId), false)
    return isExpired
  }

  endGracePeriod(agent: Agent): void {
    for (const host of this.hosts) this.endLeaseIfExpired(host)
    this.add('endGracePeriod', agent.index)
  }

  /** Compares an acceptor's register, and notes which step could have written it to disk. */
  checkRegister(voter: LockAcceptor, write?: Entry): void {
    const agent = this.getAgent(voter['self'])
    const { acceptedBallot, value } = voter['registers'].get(LOCK)
    this.add('checkRegister', agent.index, toBallot(acceptedBallot), this.toValue(value))
    if (value.holder === null)
      agent.writes.push({ acceptedAt: 0, entry: this.addTentative('erase', agent.index) })
    else if (write !== undefined) agent.writes.push({ acceptedAt: acceptedBallot, entry: write })
  }

  /** Returns the confirmed steps, with a slot of `inFlight` assigned to each accept request. */
  finish(): Step[] {
    const usedUntil = Array.from({ length: REQUEST_SLOTS }, () => -1)
    for (const { sent, deliveries } of this.allProposals) {
      const slot = usedUntil.findIndex((last) => last < sent.position)
      if (slot < 0) throw new Error(`more than ${REQUEST_SLOTS} accept requests are in flight`)
      usedUntil[slot] = (deliveries.at(-1) ?? sent).position
      for (const entry of [sent, ...deliveries]) entry.y = slot
    }
    return this.entries.flatMap(({ op, x, y, z, at, isConfirmed, followers }) =>
      isConfirmed ? [{ op, x, y, z, at }, ...followers] : followers,
    )
  }
}

interface Trace {
  readonly steps: readonly Step[]
  /** What the simulator's own checks found. */
  readonly violations: readonly Violation[]
}

let recording = new Recording()

/** Returns the trace of a seed, or undefined if its scenario is outside the specification. */
export function recordTrace(seed: number): Trace | undefined {
  // A ballot that comes from the clock would exceed Promela's 32 bits after two hours.
  const scenario = { ...generateLockScenario(seed), longSpans: [] }
  const isSafe = hasAccurateClocks(scenario) && hasNoStaleDisks(scenario)
  // The specification has no ring that is lost with its disks.
  const losesCluster = scenario.steps.some(({ action }) => action.kind === 'lose cluster')
  if (!isSafe || losesCluster || scenario.register.writers > 0) return undefined
  recording = new Recording()
  const { violations } = runLockScenario(scenario, seed)
  return { steps: recording.finish(), violations }
}

const leaseKey = ({ host, generation, number }: SessionId): string =>
  [host, generation, number].join()

/** The simulator's wall clock starts at this ballot. */
const FIRST_CLOCK_BALLOT = (1_700_000_000_000 - Date.UTC(2020, 0)) * 128

/** Moves the ballots that come from the wall clock into Promela's 32 bits, keeping their order. */
function toBallot(ballot: number): number {
  return ballot < FIRST_CLOCK_BALLOT ? ballot : ballot - FIRST_CLOCK_BALLOT + 2 ** 30
}

/** Wraps a method. `observe` runs before it, and may return a function that runs after it. */
function wrap<Self, Args extends unknown[], Result>(
  method: (this: Self, ...args: Args) => Result,
  observe: (self: Self, ...args: Args) => (() => void) | undefined,
): (this: Self, ...args: Args) => Result {
  return function (...args) {
    const after = observe(this, ...args)
    const result = method.apply(this, args)
    after?.()
    return result
  }
}

// ---- The ring and the hosts ----

const world = LockWorld.prototype

world['start'] = wrap(world['start'], (self: LockWorld) => {
  if (recording.world !== undefined) return
  recording.world = self
  recording.addRecord(self.configurations.newest)
})

world['crash'] = wrap(world['crash'], (_, { node, hostId }) => {
  if (node !== undefined) recording.endLease(recording.getAgent(hostId), true)
})

world['assignNewIdentity'] = wrap(world['assignNewIdentity'], (_, { hostId }) => {
  const agent = recording.getAgent(hostId)
  recording.add('replace', agent.index)
  Object.assign(agent, { record: 0, hasStarted: false, writes: [] })
})

world['bootstrapNewRing'] = wrap(world['bootstrapNewRing'], (self: LockWorld) => () => {
  recording.addRecord(self.configurations.newest, true)
})

const ring = VoterConfigurations.prototype

ring['append'] = wrap(
  ring['append'],
  (self: VoterConfigurations) => () => recording.addRecord(self.newest),
)

// ---- Acceptors ----

const acceptor = LockAcceptor.prototype

acceptor['reconfigure'] = wrap(acceptor['reconfigure'], (self: LockAcceptor, configuration) => {
  const agent = recording.getAgent(self['self'])
  if (self['configuration'] === undefined && agent.hasStarted) {
    // Registers that were stored before a recovery are ignored.
    const isObsolete = configuration.resets > self['storage'].status.resets
    const { acceptedBallot, value } = self['registers'].get(LOCK)
    const write = agent.writes.findLast(
      ({ acceptedAt }) => acceptedAt === (isObsolete ? 0 : acceptedBallot),
    )
    if (write !== undefined) Object.assign(write.entry, { isConfirmed: true, z: 1 })
    if (!isObsolete)
      recording.add('checkDisk', agent.index, toBallot(acceptedBallot), recording.toValue(value))
    recording.add('restart', agent.index)
    agent.writes = []
  }
  agent.hasStarted = true
  const record = assertDefined(recording.records.get(configuration), 'a ring record')
  if (record !== agent.record) recording.add('learn', agent.index, record)
  agent.record = record
  return () => recording.checkRegister(self)
})

acceptor['persistVotingStatus'] = wrap(acceptor['persistVotingStatus'], (self: LockAcceptor) => {
  const agent = recording.getAgent(self['self'])
  // The specification's first configuration votes from the start. 'persisting' retries a write.
  if (agent.record === 0 || self['phase'] === 'persisting') return
  if (self['phase'] !== 'transferring') recording.endGracePeriod(agent)
  agent.startVoting = recording.addTentative('startVoting', agent.index)
})

acceptor['startVoting'] = wrap(acceptor['startVoting'], (self: LockAcceptor) => {
  const { startVoting } = recording.getAgent(self['self'])
  if (startVoting !== undefined) startVoting.isConfirmed = true
})

function stateKey(
  from: HostId,
  to: Agent,
  record: number,
  state: LockBodyByKind<'registerPage'>,
): string {
  const ballots = state.registers.map(({ acceptedBallot }) => acceptedBallot)
  return [
    from,
    to.index,
    Math.ceil(record / 2),
    state.isVoting,
    state.minPromised,
    ...ballots,
  ].join()
}

acceptor['sendPage'] = wrap(acceptor['sendPage'], (self: LockAcceptor, to) => {
  const envelopes = self['outbox']['envelopes']
  const count = envelopes.length
  return () => {
    const body = envelopes[count]?.body
    if (body?.kind !== 'registerPage') return
    const agent = recording.getAgent(self['self'])
    recording.endGracePeriod(agent)
    const key = stateKey(self['self'], recording.getAgent(to), agent.record, body)
    recording.sentStates.set(key, recording.addTentative('sendState', agent.index))
  }
})

acceptor['handlePage'] = wrap(acceptor['handlePage'], (self: LockAcceptor, from, state) => {
  const { writeCount } = self['storage'].status
  return () => {
    if (self['storage'].status.writeCount === writeCount) return
    const agent = recording.getAgent(self['self'])
    const key = stateKey(from, agent, agent.record, state)
    const sent = assertDefined(recording.sentStates.get(key), 'the sender of a state')
    if (!sent.isConfirmed) sent.y = recording.transfers++ % TRANSFER_SLOTS
    sent.isConfirmed = true
    const received = recording.add('receiveState', agent.index, sent.y)
    recording.receivedStates.set(self['transfer']['sources'].get(from), received)
    const hasLock = state.registers.some(({ name }) => name === LOCK)
    recording.checkRegister(self, hasLock ? received : undefined)
  }
})

acceptor['handlePagePersisted'] = wrap(acceptor['handlePagePersisted'], (_self, { source }) => {
  assertDefined(recording.receivedStates.get(source), 'a received state').z = 1
})

acceptor['handlePrepare'] = wrap(
  acceptor['handlePrepare'],
  (self: LockAcceptor, from, { name, ballot }, replies) => {
    const count = replies.immediate.length
    return () => {
      const reply = replies.immediate[count] ?? replies.afterPersist.at(-1)
      if (name !== LOCK || reply?.kind !== 'promise') return
      const { promised, acceptedBallot } = reply
      const key = [
        self['self'],
        from.host,
        from.generation,
        self['configuration']?.since,
        ballot,
        promised,
        acceptedBallot,
      ]
      if (recording.replies.has(key.join())) return
      const p = recording.getAgent(from.host).index
      const a = recording.getAgent(self['self']).index
      recording.replies.set(key.join(), recording.addTentative(promised ? 'promise' : 'nack', p, a))
    }
  },
)

acceptor['handleAccept'] = wrap(
  acceptor['handleAccept'],
  (self: LockAcceptor, from, request, { immediate }) => {
    const count = immediate.length
    return () => {
      if (request.name !== LOCK || immediate[count]?.kind === 'nack') return
      const key = [
        from,
        self['configuration']?.since,
        request.ballot,
        recording.toValue(request.value),
      ]
      const proposal = assertDefined(
        recording.proposals.get(key.join()),
        'the sender of an accept request',
      )
      const entry = recording.add('accept', recording.getAgent(self['self']).index)
      proposal.deliveries.push(entry)
      proposal.lastDeliveryTo.set(self['self'], entry)
      recording.checkRegister(self, entry)
    }
  },
)

acceptor['handleRenew'] = wrap(
  acceptor['handleRenew'],
  (self: LockAcceptor, { session, sentAt }) => {
    const key = [self['self'], leaseKey(session), Math.floor(sentAt)].join()
    if (recording.renewals.has(key)) return
    const votesFrom = recording.getAgent(self['self']).startVoting?.position ?? 0
    recording.renewals.set(key, { entry: recording.addTentative('renew'), votesFrom })
  },
)

acceptor['startRevocation'] = wrap(
  acceptor['startRevocation'],
  (self: LockAcceptor, session, requester) => {
    const holder = recording.getAgent(session.host)
    if (requester === session.host || recording.leases.get(leaseKey(session)) !== holder.lease)
      return
    if (recording.endLeaseIfExpired(assertDefined(recording.hosts[holder.index], 'a host'))) return
    const { index } = recording.getAgent(self['self'])
    recording.revocations.set(session, recording.addTentative('revoke', holder.index, index))
  },
)

acceptor['completeRevocation'] = wrap(acceptor['completeRevocation'], (_, session) => {
  const revocation = recording.revocations.get(session)
  if (revocation !== undefined) revocation.isConfirmed = true
})

// ---- Proposers ----

const proposer = LockProposer.prototype

proposer['reconfigure'] = wrap(proposer['reconfigure'], (self: LockProposer, configuration) => {
  const agent = recording.getAgent(self['self'])
  const config = Math.ceil(assertDefined(recording.records.get(configuration), 'a ring record') / 2)
  if (config === agent.config) return
  // The implementation ends its lease after a recovery. The specification would end it again.
  const previous = self['configuration']
  if (previous !== undefined && configuration.resets > previous.resets)
    recording.endLease(agent, false)
  recording.add('follow', agent.index, config)
  agent.config = config
})

proposer['loseAllLocks'] = wrap(proposer['loseAllLocks'], (self: LockProposer) => {
  recording.endLease(recording.getAgent(self['self']), false)
})

proposer['prepare'] = wrap(proposer['prepare'], (self: LockProposer, attempt) => () => {
  if (attempt.name === LOCK)
    recording.add('prepare', recording.getAgent(self['self']).index, toBallot(attempt.ballot))
})

proposer['propose'] = wrap(
  proposer['propose'],
  (self: LockProposer, { name, ballot, prepareReplies }, value) => {
    if (name !== LOCK) return
    const agent = recording.getAgent(self['self'])
    const epoch = self['configuration']?.since
    for (const [voter, { promised, acceptedBallot }] of prepareReplies) {
      const key = [
        voter,
        self['self'],
        self.generation,
        epoch,
        ballot,
        promised,
        acceptedBallot,
      ].join()
      assertDefined(recording.replies.get(key), 'the sender of a reply').isConfirmed = true
    }
    if (value.holder !== null) recording.leases.set(leaseKey(value.holder.session), agent.lease)
    const op = value.holder !== null ? 'acquire' : prepareReplies.size > 0 ? 'disown' : 'release'
    const sent = recording.add(op, agent.index)
    const proposal: Proposal = { sent, deliveries: [], lastDeliveryTo: new Map() }
    agent.proposal = proposal
    recording.allProposals.push(proposal)
    recording.proposals.set(
      [self['self'], epoch, ballot, recording.toValue(value)].join(),
      proposal,
    )
  },
)

proposer['handleChosen'] = wrap(proposer['handleChosen'], (self: LockProposer, attempt) => () => {
  const grant = self['held'].get(LOCK)
  if (attempt.name !== LOCK || (attempt.goal.kind === 'acquire' && grant === undefined)) return
  const { index, proposal } = recording.getAgent(self['self'])
  for (const voter of attempt.accepted)
    assertDefined(proposal?.lastDeliveryTo.get(voter), 'the sender of an accepted reply').z = 1
  recording.add('handleAccepted', index)
  if (attempt.goal.kind === 'acquire')
    recording.add('checkToken', index, toBallot(grant?.token ?? 0))
})

const lease = Lease.prototype

// The specification renews in one step. That step is placed at the first moment when one acceptor
// of the quorum has received the renewal and all of them vote.
lease['handleRenewed'] = wrap(lease['handleRenewed'], (self: Lease) => {
  const { expiresAt } = self
  return () => {
    if (self.expiresAt === expiresAt) return
    const latestFirst = [...self['acknowledgedAt']].sort(([, a], [, b]) => b - a)
    const quorum = latestFirst.slice(0, majority(self['voters'].length))
    const renewals = quorum.map(([voter, sent]) => {
      const key = [voter, leaseKey(self.id), Math.floor(sent)].join()
      return assertDefined(recording.renewals.get(key), 'the receiver of a renewal')
    })
    const first = Math.min(...renewals.map(({ entry }) => entry.position))
    const position = Math.max(first, ...renewals.map(({ votesFrom }) => votesFrom))
    const { at, followers } = assertDefined(recording.entries[position], 'a step')
    const y = recording.toBitSet(quorum.map(([voter]) => voter))
    followers.push({ op: 'renew', x: recording.getAgent(self.id.host).index, y, z: 0, at })
  }
})
