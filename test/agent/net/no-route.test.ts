/**
 * Tests startup on a host whose network is not up yet. A missing route must not crash the agent.
 */
import { expect, test } from '@jest/globals'
import { spawnSync } from 'node:child_process'

const alone = ['--map-root-user', '--net']
const isPossible = spawnSync('unshare', [...alone, 'true']).status === 0
const here = isPossible ? test : test.skip
here('without a route, the source address lookup and the seed probe return nothing', () => {
  const script = new URL('no-route.ts', import.meta.url).pathname
  const args = [...alone, process.execPath, '--import', 'tsx', script]
  const { stdout, stderr } = spawnSync('unshare', args, { encoding: 'utf8' })
  expect([stdout, stderr]).toEqual(['[null,null]\n', ''])
})
