/** Tests which events and fields enter the history. */
import { expect, test } from '@jest/globals'
import { HistoryRecorder } from '../../../src/features/history/core/recorder.ts'
import type { RecordedEntry } from '../../../src/features/history/core/entry.ts'
import { PHI_CRASH_PROOF } from '../../../src/gossip/accusation.ts'
import type { Evidence } from '../../../src/gossip/view.ts'
import type { NodeEvent } from '../../../src/node/node.ts'

const OWN_GENERATION = 100

function setUp(evidence: readonly Partial<Evidence>[] = []) {
  const time = { now: 0, wall: 10_000 }
  const clock = { now: () => time.now, wall: () => time.wall }
  const identityOf = () => ({ name: 'n1', generation: OWN_GENERATION })
  const host = { clock, node: { self: 'id1', identityOf, evidence: () => evidence } }
  const entries: RecordedEntry[] = []
  const recorder = new HistoryRecorder(
    host as unknown as ConstructorParameters<typeof HistoryRecorder>[0],
    (_, entry) => entries.push(entry),
  )
  const tell = (kind: string, name: string, generation = OWN_GENERATION - 1): void => {
    const member = { hostId: name, name, generation, role: 'storing' }
    recorder.handleNodeEvent({ kind, member } as NodeEvent)
  }
  return { recorder, entries, time, tell }
}

test('a starting agent records who is absent or started after it, but not who was already up', () => {
  const { entries, tell } = setUp()
  tell('member.up', 'earlier')
  tell('member.left', 'departed')
  tell('member.down', 'absent')
  tell('member.up', 'later', OWN_GENERATION + 1)
  expect(entries).toMatchObject([
    { event: 'member.down', name: 'absent', detail: 'unmet' },
    { event: 'member.up', name: 'later' },
  ])
})

test.each([
  { phis: [9], cause: 'silence' },
  { phis: [PHI_CRASH_PROOF], cause: 'crash' },
  { phis: [PHI_CRASH_PROOF, 9], cause: 'silence' },
])('a down after suspicions with $phis has the cause $cause', ({ phis, cause }) => {
  const suspicions = phis.flatMap((phi) => [{ kind: 'refuted' }, { kind: 'suspect', phi }])
  const { entries, tell } = setUp([...suspicions, { kind: 'down' }])
  tell('member.up', 'n2')
  tell('member.down', 'n2')
  expect(entries).toMatchObject([{ event: 'member.down', detail: cause }])
})

test('a refuted suspicion is recorded with its length', () => {
  const { entries, tell } = setUp([{ kind: 'suspect', time: 8500 }])
  tell('member.refuted', 'n2')
  expect(entries).toMatchObject([{ event: 'member.refuted', millis: 1500 }])
})

test('a step of the wall clock is recorded once, before the next entry', () => {
  const { recorder, entries, time } = setUp()
  time.wall -= 5000
  for (const millis of [1, 2]) recorder.handleNodeEvent({ kind: 'node.stalled', millis })
  expect(entries).toMatchObject([
    { event: 'clock.stepped', millis: -5000 },
    { millis: 1 },
    { millis: 2 },
  ])
})

test('a failed write is recorded without its key', () => {
  const { recorder, entries } = setUp()
  recorder.handleNodeEvent({ kind: 'store.failed', key: 'secret' })
  expect(entries).toMatchObject([{ event: 'store.failed' }])
  expect(JSON.stringify(entries)).not.toContain('secret')
})
