/**
 * Prints the results of the source address lookup and the seed probe. `no-route.slow.test.ts` runs this
 * in an empty network namespace.
 */
import { identifyNodeAt } from '../../../src/agent/net/identity-check.ts'
import { findSourceAddress } from '../../../src/agent/net/advertised-address.ts'
import { PLAINTEXT_CIPHER } from '../../../src/agent/net/transport-cipher.ts'

const SEED = '10.8.0.1'
const source = await findSourceAddress(SEED, 7946)
const identity = await identifyNodeAt(`${SEED}:7946`, 'cluster', '0.0.0.0', PLAINTEXT_CIPHER)
console.log(JSON.stringify([source ?? null, identity ?? null]))
