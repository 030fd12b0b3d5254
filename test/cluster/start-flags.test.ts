/** A new agent is told all that it needs to come into the cluster of whoever asks. */
import { expect, test } from '@jest/globals'
import { getStepCommand } from '../../src/base/advice.js'
import { ENCRYPTION_METADATA_KEY } from '../../src/cluster/reports/encryption-metadata.js'
import { addClusterFlags } from '../../src/cluster/reports/start-flags.js'
import type { GossipView, MemberView } from '../../src/gossip/view.js'

/** @param modes how each of them encrypts; the first one is asked */
function typed(cluster: string, host: string, ...modes: readonly string[]): string {
  const members = modes.map((mode, i) => {
    const value = mode === 'off' ? [] : [{ key: ENCRYPTION_METADATA_KEY, value: Buffer.from(`${mode} 1:abcd`) }] // prettier-ignore
    const facts = [...value, { key: 'keeps', value: Buffer.from('kv') }]
    const seen = { name: `n${i}`, hostId: `n${i}`, address: `${host}:700${i}`, self: i === 0 }
    return { ...seen, liveness: 'up', gone: null, facts } as unknown as MemberView
  })
  const view = { cluster, self: 'n0', members } as unknown as GossipView
  const step = { do: 'replace', node: 'n9' } as const
  const [once = step] = addClusterFlags([step], view)
  // What another agent has typed is typed anew.
  const [again = step] = addClusterFlags([once], view)
  expect(again).toEqual(once)
  return (getStepCommand(once) ?? []).slice(4).join(' ')
}

test('without keys it gets addresses, and listens where others reach it', () => {
  expect(typed('blue', '10.0.0.1', 'off', 'off')).toBe(
    '--seeds 10.0.0.1:7000,10.0.0.1:7001 --data-dir EMPTY-DIR --bind 0.0.0.0:7000 --cluster blue --kv',
  )
  expect(typed('murmuration', '127.0.0.1', 'off')).toBe(
    '--seeds 127.0.0.1:7000 --data-dir EMPTY-DIR --kv',
  )
})

test('with a code it encrypts from the beginning only where all others do', () => {
  const code = '--join TOKEN --data-dir EMPTY-DIR'
  expect(typed('blue', '10.0.0.1', 'require', 'prefer')).toBe(`${code} --kv`)
  expect(typed('blue', '10.0.0.1', 'require', 'accept')).toBe(`${code} --encryption accept --kv`)
})
