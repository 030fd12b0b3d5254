/**
 * Diagnoses why two agents cannot communicate although their ports are open: only one of them has a
 * keyring.
 */
import { splitAddress } from '../../../base/address.ts'
import type { Address, Millis } from '../../../base/machine.ts'
import type { KeyringOwner } from '../../../agent/health/connectivity-monitor.ts'
import { identifyNodeAt } from '../../../agent/net/identity-check.ts'
import { PLAINTEXT_CIPHER } from '../../../agent/net/transport-cipher.ts'

const HANDSHAKE_TIMEOUT_MS: Millis = 5000

/**
 * Returns which side has a keyring, or undefined if both or neither have one.
 *
 * @param hasKeys whether this agent has a keyring
 */
export async function detectOneSidedEncryption(
  seed: Address,
  cluster: string,
  hasKeys: boolean,
): Promise<KeyringOwner | undefined> {
  const to = splitAddress(seed)
  if (to === undefined) return undefined
  if (hasKeys) {
    const from = to.host.includes(':') ? '::' : '0.0.0.0'
    let found: KeyringOwner | undefined
    const identity = await identifyNodeAt(seed, cluster, from, PLAINTEXT_CIPHER, () => {
      found = 'another cluster'
    })
    return identity === undefined ? found : 'this agent'
  }
  // An agent with a keyring rejects a random key with a TLS alert. One without just closes the
  // connection.
  const { isPeerEncrypted } = await import('./keyring-cipher.ts')
  return (await isPeerEncrypted(to, cluster, HANDSHAKE_TIMEOUT_MS)) ? 'the seed' : undefined
}
