/**
 * One idle gossip-only member for `footprint.ts`. Prints the number of live members whenever it
 * changes.
 *
 *   node bench/footprint-member.mjs BIND SEED [KEY]
 */
import { createMembership } from 'murmuration-cluster/gossip'

const [bind = '', seed = '', key] = process.argv.slice(2)
const membership = await createMembership({ bind, seeds: [seed], key })
// Prints like the bare process. `console` and an import of `node:fs` would add memory of their own.
const { writeSync } = process.getBuiltinModule('node:fs')
const printCount = () => writeSync(1, `members ${membership.members().length}\n`)
membership.on('join', printCount).on('failure', printCount)
