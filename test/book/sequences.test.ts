/**
 * Checks that each sequence diagram shows what its chapter says about it, so that recording the
 * figures again cannot silently change that.
 */
import { expect, test } from '@jest/globals'
import { SEQUENCES } from '../../book/course/sequences/scenarios.ts'
import type { Row } from '../../book/course/sequences/rows.ts'
import { assertDefined } from '../../src/base/assert.ts'

/** The steps that the text mentions, in order. An `x` follows a node that missed the message. */
const DESCRIBED_STEPS = {
  probe: ['n2>n1 ack n2', 'n1>n3x ping n3', 'n1>n2 relay n3', 'n2>n3 ping n3', 'n2>n1 ack n3'],
  suspicion: [
    'n1>n3x ping n3',
    'n2>n3x ping n3',
    'n2>n3 ping + n3 suspect(0)',
    'n3>n1 ack + n3 alive(1)',
  ],
  election: ['n1 crashes', 'n2>n3 vote term 2', 'n3 leads term 2', 'n3 commits entry 2'],
  ballot: [
    'n2>n1x accepted 100',
    'n3 proposes ring B',
    'n2>n3 promise 102, A in 100',
    'n3>n1,n2 ring A',
  ],
  lease: ['n2 is partitioned', 'n2 steps down', 'n1>n3 yes', 'n3 leads with token 2'],
  move: [
    'n1>n2,n3 read',
    'n1>n2,n3,n4 write',
    'n3>n4 copy',
    'n1>n2,n4 read',
    'n1>n2,n3,n4 write',
    'n1>n2,n4 write',
  ],
}

function formatRow(row: Row): string {
  if (row.kind !== 'arrow') return row.label
  const targets = row.targets.map(({ to, fate }) => (fate === 'lost' ? `${to}x` : to))
  return `${row.from}>${targets.join(',')} ${row.label}`
}

test.each(Object.entries(DESCRIBED_STEPS))(
  'the sequence diagram "%s" contains the steps that its chapter describes',
  async (name, steps) => {
    const { rows } = await assertDefined(SEQUENCES.get(name), name)()
    const missing = [...steps]
    for (const row of rows) if (formatRow(row) === missing[0]) missing.shift()
    expect(missing).toEqual([])
  },
)
