/**
 * Tests that an advised `murmur agent` command has all the flags that a new agent needs to join the
 * cluster.
 */
import { expect, test } from '@jest/globals'
import { ENCRYPTION_METADATA_KEY } from '../../src/base/metadata-keys.ts'
import { getStepCommand } from '../../src/base/text/advice.ts'
import { addClusterFlags } from '../../src/reports/start-flags.ts'
import type { GossipView, MemberView } from '../../src/gossip/view.ts'

/** @param modes the encryption mode of each member; the first member gives the advice */
function formatStartFlags(cluster: string, host: string, ...modes: readonly string[]): string {
  const members = modes.map((mode, i) => {
    const value = mode === 'off' ? [] : [{ key: ENCRYPTION_METADATA_KEY, value: Buffer.from(`${mode} 1:abcd`) }] // oxfmt-ignore
    const facts = [...value, { key: 'keeps', value: Buffer.from('kv') }]
    const identity = { name: `n${i}`, hostId: `n${i}`, address: `${host}:700${i}`, self: i === 0 }
    return {
      ...identity,
      role: 'storing',
      liveness: 'up',
      gone: null,
      facts,
    } as unknown as MemberView
  })
  const view = { cluster, self: 'n0', members } as unknown as GossipView
  const step = { do: 'replace', node: 'n9' } as const
  const [once = step] = addClusterFlags([step], view)
  // Filling in the flags is idempotent, because another agent may have done it already.
  const [again = step] = addClusterFlags([once], view)
  expect(again).toEqual(once)
  return (getStepCommand(once) ?? []).slice(4).join(' ')
}

test('without encryption, the command has the seeds and a reachable bind address', () => {
  expect(formatStartFlags('blue', '10.0.0.1', 'off', 'off')).toBe(
    '--seeds 10.0.0.1:7000,10.0.0.1:7001 --data-dir EMPTY-DIR --bind 0.0.0.0:7000 --cluster blue --kv',
  )
  expect(formatStartFlags('murmuration', '127.0.0.1', 'off')).toBe(
    '--seeds 127.0.0.1:7000 --data-dir EMPTY-DIR --kv',
  )
})

test('with a join token, the command adds --encryption accept if a member only accepts encryption', () => {
  const joinFlags = '--join FILE --data-dir EMPTY-DIR'
  expect(formatStartFlags('blue', '10.0.0.1', 'require', 'prefer')).toBe(`${joinFlags} --kv`)
  expect(formatStartFlags('blue', '10.0.0.1', 'require', 'accept')).toBe(
    `${joinFlags} --encryption accept --kv`,
  )
})
