/**
 * Types the commands with which chapter 25 has the reader watch rows move, into six real processes.
 * They use the fixed ports of `npm run mine -- up`, so no other test may run that command.
 */
import { afterAll, expect, test } from '@jest/globals'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { fences } from '../../book/workshop/book.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { awaitWithTimeout, until } from '../harness/until.ts'
import { Checkout } from './checkout.ts'

const NODES = ['n1', 'n2', 'n3', 'n4', 'n5', 'n6']

const checkout = await Checkout.create()
afterAll(() => checkout.remove())

function readBlocks(): string[] {
  const page = readFileSync('book/src/25-quorums.md', 'utf8')
  const section = /^## Watch your ring move rows$[^]*?^## /m.exec(page)?.[0]
  return fences(assertDefined(section, 'the section')).map(({ body }) => body)
}

test('a node that leaves and joins again receives the rows that chapter 25 shows', async () => {
  const [shell = '', leave = '', writes = '', before = '', join = '', after = ''] = readBlocks()
  const [take = [], up = []] = shell.split('\n').map((line) => line.split(' ').slice(4))
  expect(checkout.runMine('take', '25').status).toBe(0)
  expect(checkout.runMine(...take)).toMatchObject({ status: 0, stderr: '' })

  const launcher = spawn(process.execPath, ['book/course/mine.ts', ...up], {
    cwd: checkout.folder,
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  const exit = once(launcher, 'close')
  let output = ''
  launcher.stdout.setEncoding('utf8').on('data', (text: string) => (output += text))
  const awaitEpoch = (epoch: number): Promise<void> =>
    until(() => NODES.every((node) => output.includes(`${node}  ring ${epoch}:`)), `ring ${epoch}`)
  /** Asks repeatedly, because the third replica of a write may be late. */
  const awaitTable = (table: string): Promise<void> =>
    until(() => {
      launcher.stdin.write('rows\n')
      return output.includes(table)
    }, table)

  try {
    launcher.stdin.write(leave)
    await awaitEpoch(3)
    launcher.stdin.write(writes)
    await awaitTable(before)
    launcher.stdin.write(join)
    await awaitEpoch(6)
    await awaitTable(after)
  } finally {
    launcher.kill('SIGINT')
  }
  expect(await awaitWithTimeout(exit, 'the end of the launcher')).toEqual([0, null])
})
