/** How much room the store has, and the doctor's finding when little is left. */
import { TEXT_BYTES } from '../../cluster/locks/lock.js'
import type { Address } from '../../base/machine.js'
import { utf8Length } from '../../base/utf8.js'
import { createFinding, type Finding } from '../../cluster/reports/finding.js'
import { textOf, type Document, type Term } from './document.js'
import { patronictl } from './patronictl.js'

/**
 * Bytes that are kept for small changes, so that a full store still takes renewals of sessions and the key
 * of a leader. Without them a database would lose its primary.
 */
const RESERVE = 32 * 1024
const SMALL = 1024
/** Bytes for all other changes. */
export const ROOM = TEXT_BYTES - RESERVE
/** From here on the doctor warns: a fifth of the room is left to act in. */
const NEARLY = ROOM * 0.8

/**
 * Whether the store takes a change.
 *
 * @param size of the whole text after the change
 * @param grown by how much the change makes the text longer
 */
export function hasRoom(size: number, grown: number): boolean {
  return grown <= 0 || size <= (grown <= SMALL ? TEXT_BYTES : ROOM)
}

/**
 * A changed document with its text. Small changes may have used up the reserve, as a history does line by line. Then terms
 * give way to a leader or a session, first those that ended longest ago: they are only kept for people.
 */
export function fitted(before: Document, after: Document): { document: Document; text: string } {
  const text = textOf(after)
  const isVital = after.terms !== before.terms || after.sessions !== before.sessions
  let excess = isVital ? utf8Length(text) - TEXT_BYTES : 0
  // A large change may have come together with a renewal, and gets no room by that.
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

/** The key of a history, such as `service/shop/history`, with the folder of its database. A member may be called so too. */
const HISTORY = /^(.+)(?<!\/members)\/history$/

/**
 * The finding; undefined while there is room enough.
 *
 * @param address of the listener for Patroni
 * @param asksForTokens whether that takes no command without one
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
  // In steps of ten per cent, so that the finding stays the same with most changes.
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
