/**
 * Keeps an application from bootstrapping a ring beside an agent that may be part of it. Both rings
 * would grant the same locks, and no guess tells a worker from a staging copy.
 */
import type { Address } from '../../base/machine.js'
import { msg, setting, type MessageText } from '../../base/message.js'
import type { Configuration } from '../configuration/configuration.js'
import { OperatorError } from '../failure.js'
import type { TransportEncryption } from '../feature.js'
import { identifyNodeAt } from '../net/identity-check.js'
import { PLAINTEXT_CIPHER } from '../net/transport-cipher.js'
import { hasClusterMark } from './cluster-mark.js'
import { adviseOnLookalike, describeAgent, type LocalPeers } from './local-discovery.js'
import { isNamed, type LocalIdentity } from './local-identity.js'

/** @throws {OperatorError} application.unclear */
export function checkNoRival(self: LocalIdentity, { rival }: LocalPeers): void {
  if (rival === undefined) return
  throw new OperatorError(
    'application.unclear',
    `This program would bootstrap a ring beside ${describeAgent(rival)}, which has the same cluster name. Both could then hold the same lock.`,
    adviseOnLookalike(self, rival),
  )
}

interface ProbeDeps {
  /** This agent's own address. */
  readonly address: Address
  /** The numeric host that the agent is bound to. */
  readonly localHost: string
  readonly encryption: TransportEncryption | undefined
}

/**
 * Without a home, instances may not see each other's registrations, but the first has the default
 * port.
 *
 * @param warn called if the agent there does not reveal its cluster
 * @throws {OperatorError} application.unclear
 */
export async function checkDefaultPort(
  { bind, cluster }: Configuration,
  peers: LocalPeers,
  { address, localHost, encryption }: ProbeDeps,
  warn: (text: MessageText) => void,
): Promise<void> {
  if (peers.hasHome || !peers.wouldBootstrap || address === bind) return
  if (await peers.isRegistered(bind)) return
  const [handshake] = (await encryption?.probeSeeds([bind])) ?? []
  const hasOtherKey = handshake === 'rejected'
  const cipher = (handshake === 'accepted' ? encryption?.cipher : undefined) ?? PLAINTEXT_CIPHER
  const isMarked = await hasClusterMark(cluster, bind)
  // Another key hides the cluster name. Without any directory, each instance has its own key.
  const isInstance = hasOtherKey
    ? (isMarked ?? peers.failure !== undefined)
    : (await identifyNodeAt(bind, cluster, localHost, cipher)) !== undefined
  // An instance that started at the same time has registered by now.
  if (await peers.isRegistered(bind)) return
  if (isInstance)
    throw new OperatorError(
      'application.unclear',
      `This program would bootstrap a ring beside the agent at ${bind}, which may be another instance of it. Both could then hold the same lock.`,
      HOME_ADVICE,
    )
  if (hasOtherKey && (isMarked === undefined || !isNamed({ cluster })))
    warn(
      msg`If the agent at ${bind} is another instance, both can hold the same lock. ${HOME_ADVICE}`,
    )
}

const HOME_ADVICE = msg`Give the instances of one application a writable home directory, through
  which they find each other, or set ${setting('bind')} and ${setting('seeds')}.`
