/** Takes the claim for each kind of start. While rivals hold it, the start waits or fails, and names one. */
// oxlint-disable-next-line murmur/scoped -- awaited by startup
import { setTimeout as sleep } from 'node:timers/promises'
import type { Millis } from '../../base/machine.ts'
import { msg, setting, type MessageText } from '../../base/text/message.ts'
import type { Configuration } from '../configuration/configuration.ts'
import type { OpenedDataDirectory } from '../disk/data-directory.ts'
import { readNodeManifest } from '../disk/node-manifest.ts'
import { OperatorError } from '../failure.ts'
import { machineClock } from '../system/clock.ts'
import { getWaitLimit, mayBePredecessor, SHORT_WAIT_MS, type Claim } from './claim-rules.ts'
import type { LocalPeers } from './local-discovery.ts'
import { shorten } from './local-identity.ts'
import { describeHolder, observeHolders } from './neighbours.ts'
import { judgeOwnBootstrap, type Observer } from './observation.ts'
import { listRegistered } from './registrations.ts'
import type { RingClaim } from './ring-claim.ts'

const POLL_MS: Millis = 100
const WARNING_INTERVAL_MS: Millis = 60_000

export interface Start {
  readonly configuration: Configuration
  /** Undefined for the command, which nothing reloads, so that it does not wait. */
  readonly warn: ((text: MessageText) => void) | undefined
  readonly signal: AbortSignal | undefined
}

/**
 * Makes a start with `new` wait for the agent that a reload is about to stop. It has no port yet, so it
 * gets the one that the members of its ring contact.
 *
 * @throws {OperatorError} new.again
 */
export async function waitForPredecessor(claim: RingClaim, start: Start): Promise<void> {
  const { dataDir, ephemeral } = start.configuration
  const ringId = ephemeral ? undefined : (await readNodeManifest(dataDir))?.ringId
  // One with peers may be a former peer, which only the stored record can tell.
  const isPredecessor = (other: Claim): boolean =>
    !other.hasPeers && other.ring !== shorten(ringId ?? '') && mayBePredecessor(claim.own, other)
  await waitForClaim(claim, start, ringId !== undefined, () =>
    ringId === undefined
      ? claim.takeBootstrap((others) => [...others])
      : claim.listOthers(ringId).filter(isPredecessor),
  )
}

/**
 * Claims the stored ring, or else the first record for which the node has voted, if there is one.
 * @throws {OperatorError} application.unclear, new.again
 */
export async function claimStoredRing(
  claim: RingClaim,
  { restored, restoredRing: { record, bootstrapVote } }: OpenedDataDirectory,
  start: Start,
): Promise<void> {
  const stored = record ?? bootstrapVote.value
  if (stored === null) return
  claim.metHosts = restored?.members.map(({ identity }) => shorten(identity.hostId)) ?? []
  await waitForClaim(claim, start, true, () => claim.takeRing(stored, record ? 'ring' : 'vote'))
}

async function waitForClaim(
  claim: RingClaim,
  { configuration, warn, signal }: Start,
  isStored: boolean,
  take: () => Claim[],
): Promise<void> {
  const start = machineClock.now()
  for (let warnsAt = 0; ; signal?.throwIfAborted()) {
    const rivals = take()
    if (rivals.length === 0) return
    const waited = machineClock.now() - start
    const limit = getWaitLimit(claim.own, { isNew: configuration.new, isStored }, rivals)
    const error = createRivalError(claim, configuration, rivals, isStored)
    if (warn === undefined || waited >= limit) throw error
    if (limit > SHORT_WAIT_MS && waited >= warnsAt) {
      const { message, next } = error.unrendered
      const time = warnsAt === 0 ? '' : ` It has waited for ${Math.round(waited / 60_000)} min.`
      warn(msg`This agent waits until the other has stopped.${time} ${message} ${next}`)
      warnsAt += WARNING_INTERVAL_MS
    }
    await sleep(POLL_MS)
  }
}

/** Adds the holders of claims to the observations. If none keeps the node from bootstrapping, it claims that. */
export function withBootstrapClaim(
  observe: Observer,
  claim: RingClaim,
  configuration: Configuration,
  peers: LocalPeers | undefined,
): Observer {
  return async () => {
    const observations = await observe()
    // The node has got a ring meanwhile, or is bound by its vote.
    if (claim.isHeld && claim.own.stage !== 'bootstrap') return observations
    let holders: ReturnType<typeof observeHolders> = []
    const select = (others: readonly Claim[]): Claim[] => {
      const running = others.length === 0 ? [] : (peers?.listRunning() ?? [])
      // A holder that has stopped just now has lost its registration too.
      const remaining = others.length === 0 ? [] : claim.listOthers()
      const stable = others.filter(({ port }) => remaining.some((each) => each.port === port))
      holders = observeHolders(claim.own, peers?.self, running, stable)
      return holders.map(({ holder }) => holder)
    }
    const isFree = judgeOwnBootstrap(configuration, observations)?.action === 'bootstrap'
    const rivals = isFree ? claim.takeBootstrap(select) : select(claim.listOthers())
    if (isFree && rivals.length === 0) await peers?.showBootstrap(true)
    else claim.release()
    return [...observations, ...holders]
  }
}

/** The ring that runs may be a stray copy, so the advice does not presume which one to keep. */
export function createRivalError(
  { home, own: { program } }: RingClaim,
  { new: isNew, dataDir, ephemeral }: Configuration,
  rivals: readonly Claim[],
  hasRing: boolean,
): OperatorError {
  // A stored ring matters most, and then the instance whose place this agent may want.
  const rank = (each: Claim): number =>
    2 * Number(each.isEphemeral) + Number(each.program !== program)
  const [rival] = rivals.toSorted((a, b) => rank(a) - rank(b) || a.port - b.port)
  const holder = rival && describeHolder(rival, listRegistered(home))
  const own = hasRing ? `has a ring${ephemeral ? '' : ` in ${dataDir}`}` : 'is to bootstrap a ring'
  const keepOne =
    rival?.isEphemeral === true || ephemeral
      ? 'Stop that agent, or let both join one ring.'
      : 'Decide which ring to keep. Stop the agents of the other, and move their data directories away: its rows go with them.'
  const takeOver = msg`To take that agent's place, keep the data directory across releases. To add an
    instance to its cluster, give this one ${setting('join', 'FILE')} instead of ${setting('new')}.`
  return new OperatorError(
    isNew ? 'new.again' : 'application.unclear',
    `This agent ${own}, but ${holder}. Two rings would grant the same locks.`,
    msg`${hasRing ? keepOne : takeOver} If they are two applications, give each its own
      ${setting('cluster', 'NAME')}. A new name needs new data directories.`,
  )
}
