/**
 * Diagnoses why two agents cannot communicate although their ports are open: only one of them has a
 * keyring.
 */
import { splitAddress } from '../../base/address.js'
import type { Address, Millis } from '../../base/machine.js'
import type { Keyed } from '../health/reach.js'
import { whoLivesAt } from '../net/identity-check.js'
import { unshielded } from '../net/shield.js'

const PATIENCE: Millis = 5000

/**
 * Returns which side has a keyring, or undefined if both or neither have one.
 *
 * @param hasKeys whether this agent has a keyring
 */
export async function whoHasKeys(
  seed: Address,
  cluster: string,
  hasKeys: boolean,
): Promise<Keyed | undefined> {
  const to = splitAddress(seed)
  if (to === undefined) return undefined
  if (hasKeys) {
    const from = to.host.includes(':') ? '::' : '0.0.0.0'
    let found: Keyed | undefined
    const who = await whoLivesAt(seed, cluster, from, unshielded, () => {
      found = 'another cluster'
    })
    return who === undefined ? found : 'this agent'
  }
  // An agent with a keyring rejects a random key with a TLS alert. One without just closes the
  // connection.
  const { isSealed } = await import('./keyed-shield.js')
  return (await isSealed(to, cluster, PATIENCE)) ? 'the seed' : undefined
}
