/** The text output of `murmur repair status`. */
import type { RepairStatusAnswer } from '../../client/answers.js'
import { nameList } from './names.js'
import { trimmedLines } from './table.js'
import { ago } from './time.js'

export function repairLines({ keyspaces, behind }: RepairStatusAnswer, now: number): string[] {
  const proofs = keyspaces.map(({ keyspace, provedTo, marks, waitsFor }) => {
    const when = provedTo === null ? 'never' : ago(Date.parse(provedTo), now)
    return [keyspace, when, String(marks), nameList(waitsFor)]
  })
  const missing = behind.map(({ name, liveness, rows, more }) => {
    return [name, liveness, `${rows}${more ? '+' : ''}`]
  })
  return [
    ...(proofs.length === 0
      ? []
      : trimmedLines([['Keyspace', 'Last repaired', 'Tombstones', 'Waiting for'], ...proofs])),
    ...(proofs.length === 0 ? [] : ['']),
    ...(missing.length === 0
      ? ['No node has missed writes.']
      : trimmedLines([['Node', 'State', 'Missed rows'], ...missing])),
  ]
}
