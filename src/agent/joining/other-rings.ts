/**
 * Keeps an instance with a stored ring from starting beside one that has another ring. The verdict
 * cannot prevent that: each ring may have been bootstrapped while the other's instances were stopped.
 *
 * An instance shows its ring before it looks for others, so at least one of two sees the other. If
 * both do, the one with the higher port hides its ring until the next look, and the other starts.
 *
 * An instance without a ring likewise shows that it may bootstrap one before it looks. It takes that
 * back only once its node is held, so the others also wait for one that hangs.
 */
// oxlint-disable-next-line murmur/scoped -- awaited by startup
import { setTimeout as sleep } from 'node:timers/promises'
import type { Millis } from '../../base/machine.ts'
import { msg, setting, type MessageText } from '../../base/text/message.ts'
import type { EncodedRecord } from '../../cluster/record/record-codec.ts'
import type { HostId } from '../../gossip/identity.ts'
import type { Configuration } from '../configuration/configuration.ts'
import { OperatorError } from '../failure.ts'
import { splitValidAddress } from '../net/advertised-address.ts'
import { machineClock } from '../system/clock.ts'
import type { LocalPeers } from './local-discovery.ts'
import type { OtherRing } from './neighbours.ts'
import { judgeOwnBootstrap, type Observer } from './observation.ts'

const POLL_MS: Millis = 100
/** Enough for an instance that starts at the same time to give way. */
const TIMEOUT_MS: Millis = 3000
/** An application may block its agent while it loads. If this instance gave up, that one would bootstrap. */
const HUNG_TIMEOUT_MS: Millis = 45_000

/** Returns an observer that lets the node bootstrap only after the other instances were told. */
export function announceBootstrap(
  peers: LocalPeers,
  configuration: Configuration,
  observe: Observer,
): Observer {
  return async () => {
    const observations = await observe()
    const isFree = judgeOwnBootstrap(configuration, observations)?.action === 'bootstrap'
    if (!isFree || peers.isBootstrapping) return observations
    await peers.showBootstrap(true)
    return observe()
  }
}

/**
 * @param ringHosts the nodes that the stored ring names, as members or as banned
 * @throws {OperatorError} application.unclear
 */
export async function checkNoOtherRing(
  peers: LocalPeers,
  ringHosts: readonly HostId[],
  { warn, signal }: { warn: (text: MessageText) => void; signal?: AbortSignal | undefined },
): Promise<void> {
  const start = machineClock.now()
  const hasLowerPort = ({ address }: OtherRing): boolean =>
    splitValidAddress(address)[1] < splitValidAddress(peers.self.address)[1]
  for (let hasWarned = false; ; signal?.throwIfAborted()) {
    const elapsed = machineClock.now() - start
    await peers.showStoredRing(true)
    const others = await peers.findOtherRings(ringHosts)
    const known = others.filter(({ kind }) => kind !== 'unknown')
    const [other] = [...known, ...others]
    if (other === undefined) return
    if (elapsed >= (known.length > 0 ? TIMEOUT_MS : HUNG_TIMEOUT_MS))
      throw createError(other, peers.self.dataDir)
    if (elapsed >= TIMEOUT_MS && !hasWarned) {
      warn(`This agent waits with its ring, because ${other.what}. If that process hangs, stop it.`)
      hasWarned = true
    }
    if (known.some(hasLowerPort)) await peers.showStoredRing(false)
    await sleep(POLL_MS)
  }
}

/**
 * A node that has voted for a first record completes that ring, whatever it observes. It does not wait
 * for instances without a ring, because they may be waiting for it.
 *
 * @throws {OperatorError} application.unclear, if a running instance has another ring
 */
export async function checkVoteHasNoRival(
  peers: LocalPeers,
  { record, digest }: EncodedRecord,
): Promise<void> {
  await peers.showBootstrap(true)
  const members = record.members.map(({ hostId }) => hostId)
  const other = (await peers.findOtherRings(members, digest)).find(({ kind }) => kind !== 'unknown')
  if (other !== undefined) throw createError(other, peers.self.dataDir)
}

/** The instance that runs may be a stray copy, so neither ring is presumed to be the one to keep. */
function createError({ what, kind }: OtherRing, dataDir = 'its data directory') {
  const advice: MessageText =
    kind !== 'stored'
      ? 'Stop that instance, and start this one first. The other then joins this ring.'
      : msg`Decide which ring to keep. Stop the instances of the other, and move their data directories
      away: its rows go with them. Then start all instances in one working directory, as one user.`
  return new OperatorError(
    'application.unclear',
    `This agent has a ring in ${dataDir}, but ${what}. Both rings would grant the same locks.`,
    msg`${advice} If they are two applications, give each its own ${setting('cluster', 'NAME')}. A new
      name needs new data directories.`,
  )
}
