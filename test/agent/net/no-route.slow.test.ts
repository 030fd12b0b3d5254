/**
 * Tests startup on a host whose network is not up yet. A missing route must not crash the agent.
 */
import { expect, test } from '@jest/globals'
import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'

const UNSHARE_FLAGS = ['--map-root-user', '--net']
const canUnshare = spawnSync('unshare', [...UNSHARE_FLAGS, 'true']).status === 0
const testWithUnshare = canUnshare ? test : test.skip
testWithUnshare(
  'without a route, the source address lookup and the seed probe return nothing',
  () => {
    const script = fileURLToPath(new URL('no-route.ts', import.meta.url))
    const args = [...UNSHARE_FLAGS, process.execPath, script]
    const { stdout, stderr } = spawnSync('unshare', args, { encoding: 'utf8' })
    expect([stdout, stderr]).toEqual(['[null,null]\n', ''])
  },
)
