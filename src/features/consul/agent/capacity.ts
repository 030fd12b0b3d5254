/**
 * The size limit of the Consul-compatible store, and the doctor's finding when it is nearly
 * reached.
 */
import { MAX_REGISTER_VALUE_BYTES } from '../../../locks/lock.ts'
import type { Address } from '../../../base/machine.ts'
import { utf8Length } from '../../../base/utf8.ts'
import { createFinding, type Finding } from '../../../reports/finding.ts'
import { serializeDocument, type ConsulDocument, type Term } from './document.ts'
import { formatPatronictlCommand } from './patronictl.ts'

/**
 * Reserved for small updates, so that a full store still accepts session renewals and leader keys.
 * Otherwise a database would lose its primary.
 */
const RESERVED_BYTES = 32 * 1024
const SMALL_UPDATE_BYTES = 1024
/** The limit for all other updates. */
export const UNRESERVED_BYTES = MAX_REGISTER_VALUE_BYTES - RESERVED_BYTES
/** The doctor warns while a fifth of the space is still free. */
const WARNING_THRESHOLD_BYTES = UNRESERVED_BYTES * 0.8

/**
 * Whether the store can accept an update.
 *
 * @param size the serialized size after the update
 * @param growth the bytes that the update adds
 */
export function fitsInStore(size: number, growth: number): boolean {
  return (
    growth <= 0 ||
    size <= (growth <= SMALL_UPDATE_BYTES ? MAX_REGISTER_VALUE_BYTES : UNRESERVED_BYTES)
  )
}

/**
 * Serializes an updated document. Many small updates, such as a growing history, can exhaust the
 * reserve. Terms are then dropped, oldest first, to make space for a leader key or session, since
 * they are only informational.
 */
export function trimTermsToFit(
  before: ConsulDocument,
  after: ConsulDocument,
): { document: ConsulDocument; text: string } {
  const text = serializeDocument(after)
  const changesLeadership = after.terms !== before.terms || after.sessions !== before.sessions
  let excess = changesLeadership ? utf8Length(text) - MAX_REGISTER_VALUE_BYTES : 0
  // Do not free space for a large update that happens to be batched with a renewal.
  if (excess <= 0 || excess > SMALL_UPDATE_BYTES) return { document: after, text }
  const kept = new Set(after.terms)
  const getEndTime = ({ until }: Term): number => until ?? Number.MAX_SAFE_INTEGER
  // Terms are stored newest first. Reversing them drops the older of two that end together.
  for (const term of [...kept].reverse().sort((a, b) => getEndTime(a) - getEndTime(b))) {
    if (excess <= 0) break
    excess -= utf8Length(JSON.stringify(term))
    kept.delete(term)
  }
  const document = { ...after, terms: [...kept] }
  return { document, text: serializeDocument(document) }
}

/** The key with the largest value. */
export function findLargestKey({ keys }: ConsulDocument): string {
  const sizes = [...keys].map(([key, { value }]) => ({ key, size: value?.length ?? 0 }))
  return sizes.sort((a, b) => b.size - a.size)[0]?.key ?? ''
}

/**
 * Matches a history key such as `service/shop/history`, but not a member named `history`. Captures
 * the database's prefix.
 */
const HISTORY_KEY_PATTERN = /^(.+)(?<!\/members)\/history$/

/**
 * Returns a finding if the store is nearly full.
 *
 * @param address the address of the Consul listener
 * @param requiresToken whether that listener requires a token
 */
export function checkStoreCapacity(
  document: ConsulDocument,
  size: number,
  address: Address,
  requiresToken: boolean,
): Finding | undefined {
  if (size < WARNING_THRESHOLD_BYTES) return undefined
  const largest = findLargestKey(document)
  const [, folder] = HISTORY_KEY_PATTERN.exec(largest) ?? []
  // Rounded down to 10 %, so that most updates do not change the finding.
  const percent = Math.floor((size / UNRESERVED_BYTES) * 10) * 10
  const token = requiresToken ? '-H @FILE ' : ''
  const steps =
    folder !== undefined
      ? [
          `Run ${formatPatronictlCommand(folder, 'edit-config -s max_timelines_history=20')}`,
          `On the host of this agent, run \`curl ${token}-X DELETE http://${address}/v1/kv/${largest}\`` +
            `${requiresToken ? ", where FILE has the line `X-Consul-Token: TOKEN` with Patroni's token" : ''}. Patroni then writes the key again`,
        ]
      : // The database with the largest key is probably in use, so the command does not name it.
        [
          'Remove the keys of each database that no longer exists: ' +
            '`patronictl -c /etc/patroni/config.yml remove DATABASE`',
        ]
  const evidence = { percent: Math.min(percent, 100), largestKey: largest }
  return createFinding('databases.full', evidence, steps)
}
