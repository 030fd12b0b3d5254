/** The worked example of chapter 34 blames the two nodes that had a fault, and no other. */
import { expect, test } from '@jest/globals'
import { runExample } from '../../book/course/incidents.ts'

test('twelve verdicts about all five nodes become the two injected faults', async () => {
  const { histories, incidents } = await runExample()
  const verdicts = histories.flatMap(({ entries }) =>
    entries.filter(({ event }) => event === 'member.down'),
  )
  expect(verdicts).toHaveLength(12)
  expect(new Set(verdicts.map(({ name }) => name)).size).toBe(5)
  expect(incidents).toMatchObject([
    { kind: 'cut-off', nodes: [{ name: 'n3' }] },
    { kind: 'down', cause: 'stall', nodes: [{ name: 'n5' }] },
  ])
})
