/**
 * The size limit of the Consul-compatible store, and the doctor's finding when it is nearly
 * reached.
 */
import { TEXT_BYTES } from '../../cluster/locks/lock.js'
import type { Address } from '../../base/machine.js'
import { utf8Length } from '../../base/utf8.js'
import { createFinding, type Finding } from '../../cluster/reports/finding.js'
import { textOf, type Document, type Term } from './document.js'
import { patronictl } from './patronictl.js'

/**
 * Reserved for small updates, so that a full store still accepts session renewals and leader keys.
 * Otherwise a database would lose its primary.
 */
const RESERVE = 32 * 1024
const SMALL = 1024
/** The limit for all other updates. */
export const ROOM = TEXT_BYTES - RESERVE
/** The doctor warns while a fifth of the space is still free. */
const NEARLY = ROOM * 0.8

/**
 * Whether the store can accept an update.
 *
 * @param size the serialized size after the update
 * @param grown the bytes that the update adds
 */
export function hasRoom(size: number, grown: number): boolean {
  return grown <= 0 || size <= (grown <= SMALL ? TEXT_BYTES : ROOM)
}

/**
 * Serializes an updated document. Many small updates, such as a growing history, can exhaust the
 * reserve. Terms are then dropped, oldest first, to make space for a leader key or session, since
 * they are only informational.
 */
export function fitted(before: Document, after: Document): { document: Document; text: string } {
  const text = textOf(after)
  const isVital = after.terms !== before.terms || after.sessions !== before.sessions
  let excess = isVital ? utf8Length(text) - TEXT_BYTES : 0
  // Do not free space for a large update that happens to be batched with a renewal.
  if (excess <= 0 || excess > SMALL) return { document: after, text }
  const kept = new Set(after.terms)
  const endOf = ({ until }: Term): number => until ?? Number.MAX_SAFE_INTEGER
  for (const term of [...kept].sort((a, b) => endOf(a) - endOf(b))) {
    if (excess <= 0) break
    excess -= utf8Length(JSON.stringify(term))
    kept.delete(term)
  }
  const document = { ...after, terms: [...kept] }
  return { document, text: textOf(document) }
}

/** The key with the largest value. */
export function largestIn({ keys }: Document): string {
  const sizes = [...keys].map(([key, { value }]) => ({ key, size: value?.length ?? 0 }))
  return sizes.sort((a, b) => b.size - a.size)[0]?.key ?? ''
}

/**
 * Matches a history key such as `service/shop/history`, but not a member named `history`. Captures
 * the database's prefix.
 */
const HISTORY = /^(.+)(?<!\/members)\/history$/

/**
 * Returns a finding if the store is nearly full.
 *
 * @param address the address of the Consul listener
 * @param asksForTokens whether that listener requires a token
 */
export function fullFinding(
  document: Document,
  size: number,
  address: Address,
  asksForTokens: boolean,
): Finding | undefined {
  if (size < NEARLY) return undefined
  const largest = largestIn(document)
  const [, folder] = HISTORY.exec(largest) ?? []
  // Rounded down to 10 %, so that most updates do not change the finding.
  const share = Math.floor((size / ROOM) * 10) * 10
  const token = asksForTokens ? "-H 'X-Consul-Token: TOKEN' " : ''
  const steps =
    folder !== undefined
      ? [
          `Run ${patronictl(folder, 'edit-config -s max_timelines_history=20')}`,
          `On the host of this agent, run \`curl ${token}-X DELETE http://${address}/v1/kv/${largest}\`` +
            `${asksForTokens ? ", with Patroni's TOKEN" : ''}. Patroni then writes the key again`,
        ]
      : // The database with the largest key is probably in use, so the command does not name it.
        [
          'Remove the keys of each database that no longer exists: ' +
            '`patronictl -c /etc/patroni/config.yml remove DATABASE`',
        ]
  const evidence = { percent: Math.min(share, 100), largestKey: largest }
  return createFinding('databases.full', evidence, steps)
}
