/**
 * One idle gossip-only member for `footprint.ts`. Prints the number of live members whenever it
 * changes.
 *
 *   node bench/footprint-member.mjs BIND SEED [KEY]
 */
import { createMembership } from 'murmuration-cluster/gossip'

const [bind = '', seed = '', key] = process.argv.slice(2)
const membership = await createMembership({ bind, seeds: [seed], key })
const printCount = () => console.log(`members ${membership.members().length}`)
membership.on('join', printCount).on('failure', printCount)
