/** Without a home, instances may not see each other's registrations, but the first has the default port. */
import type { Address } from '../../base/machine.ts'
import { msg, setting, type MessageText } from '../../base/text/message.ts'
import type { Configuration } from '../configuration/configuration.ts'
import type { TransportEncryption } from '../feature.ts'
import { identifyNodeAt } from '../net/identity-check.ts'
import { PLAINTEXT_CIPHER } from '../net/transport-cipher.ts'
import { hasMark } from './cluster-mark.ts'
import type { LocalPeers } from './local-discovery.ts'
import { identifyApplication, isNamed } from './local-identity.ts'
import { createObservation, type HostObservation } from './observation.ts'

interface ProbeDeps {
  /** This agent's own address. */
  readonly address: Address
  /** The numeric host that the agent is bound to. */
  readonly localHost: string
  readonly encryption: TransportEncryption | undefined
  /** Called if the agent at the default port does not reveal its cluster. */
  readonly warn: (text: MessageText) => void
}

const HOME_ADVICE = msg`Give the instances of one application a writable home directory, through
  which they find each other, or set ${setting('bind')} and ${setting('seeds')}.`

export async function observeDefaultPort(
  { bind, cluster }: Configuration,
  peers: LocalPeers,
  { address, localHost, encryption, warn }: ProbeDeps,
): Promise<HostObservation[]> {
  if (address === bind || (await peers.isRegistered(bind))) return []
  const [handshake] = (await encryption?.probeSeeds([bind])) ?? []
  const hasOtherKey = handshake === 'rejected'
  const cipher = (handshake === 'accepted' ? encryption?.cipher : undefined) ?? PLAINTEXT_CIPHER
  const isMarked = await hasMark(await identifyApplication(cluster), bind)
  // Another key hides the cluster name. Without any directory, each instance has its own key.
  const isInstance = hasOtherKey
    ? (isMarked ?? peers.hasFailed)
    : (await identifyNodeAt(bind, cluster, localHost, cipher)) !== undefined
  // An instance that started at the same time has registered by now.
  if (await peers.isRegistered(bind)) return []
  if (isInstance)
    return [createObservation('rival', `the agent at ${bind} may be another instance`, HOME_ADVICE)]
  if (hasOtherKey && (isMarked === undefined || !isNamed({ cluster })))
    warn(
      msg`If the agent at ${bind} is another instance, both can hold the same lock. ${HOME_ADVICE}`,
    )
  return []
}
