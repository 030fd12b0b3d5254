import { spawnSync } from 'node:child_process'
import { expect, test } from '@jest/globals'
import { shellQuote } from '../../../src/base/text/shell-quote.ts'
import { layOutHints, type Hint } from '../../../src/features/local-cluster/cli/hint-layout.ts'

const listHints = (flag: string): Hint[] => [
  [`failuredetector${flag}`, 'see the suspicion (phi) of each node'],
  ['simulate convergence', 'simulate how fast gossip spreads'],
]

test('the hints fit 80 columns, however long the path of the program is', () => {
  for (const flag of ['', ' --api 127.0.0.1:27980'])
    for (let length = 0; length < 200; length++) {
      const lines = layOutHints(listHints(flag), `node /${'a'.repeat(length)}/murmur.js`, 80)
      expect(lines.filter((line) => line.length > 80)).toEqual([])
      expect(lines.join('\n')).toContain(`failuredetector${flag}`)
    }
})

test('a shell runs the program through an alias that spans several lines', () => {
  const path = `/my "$HOME" it's/${'a'.repeat(100)}/murmur.js`
  const alias = layOutHints(listHints(''), `echo ${shellQuote(path)}`, 80).slice(0, -2)
  expect(alias).toHaveLength(2)
  const { stdout } = spawnSync('sh', {
    input: `${alias.join('\n')}\nmurmur up\n`,
    encoding: 'utf8',
  })
  expect(stdout).toBe(`${path} up\n`)
})
