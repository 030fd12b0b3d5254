/**
 * Prints the results of the source address lookup and the seed probe. `no-route.test.ts` runs this
 * in an empty network namespace.
 */
import { whoLivesAt } from '../../../src/agent/net/identity-check.js'
import { sourceOf } from '../../../src/agent/net/own-address.js'
import { unshielded } from '../../../src/agent/net/shield.js'

const SEED = '10.8.0.1'
const source = await sourceOf(SEED, 7946)
const who = await whoLivesAt(`${SEED}:7946`, 'cluster', '0.0.0.0', unshielded)
console.log(JSON.stringify([source ?? null, who ?? null]))
