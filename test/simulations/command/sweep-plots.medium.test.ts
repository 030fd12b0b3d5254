/** Tests what the plots of a sweep show. From the sources, all runs use the calling thread. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { capitalize } from '../../../simulations/command/conclusion.ts'
import { getMeasure } from '../../../simulations/scenarios/measures/declarations.ts'
import { runCli } from '../../../src/cli/run.ts'
import { FakeContext } from '../../cli/fake-context.ts'

let folder = ''
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'murmur-plots-'))
})
afterAll(() => rmSync(folder, { recursive: true }))

async function plot(commandLine: string) {
  const context = new FakeContext()
  context.cwd = folder
  expect(await runCli(['simulate', ...commandLine.split(' '), '--figure', 'f.svg'], context)).toBe(
    0,
  )
  const svg = readFileSync(join(folder, 'f.svg'), 'utf8')
  const axis = /aria-label="x-axis tick label".*?<\/g>/s.exec(svg)?.[0] ?? ''
  const lines =
    svg.match(/<g [^>]*aria-label="line".*?<\/g>/gs)?.filter((line) => line.includes('<path')) ?? []
  const dashed = lines.filter((line) => line.includes('dasharray')).length
  return {
    xTicks: [...axis.matchAll(/>([^<]+)<\/text>/g)].map(([, text]) => text),
    solid: lines.length - dashed,
    dashed,
    title: /aria-label="([^"]*)"/.exec(svg)?.[1],
    command: /<desc>(.*)<\/desc>/.exec(svg)?.[1],
  }
}

function getTitle(measure: string): string {
  return capitalize(getMeasure(measure).description)
}

const CONVERGENCE = 'convergence --nodes 3,6 --fanout 1,2'

test('a sweep of size and fan-out plots one curve per fan-out, from five seeds', async () => {
  expect(await plot(CONVERGENCE)).toEqual({
    xTicks: ['3', '6'],
    solid: 2,
    dashed: 0,
    title: expect.stringContaining(getTitle('factLastMs')),
    command: 'murmur simulate convergence --nodes 3,6 --seeds 1-5 --set gossipFanout=1,2',
  })
})

test.each([
  { measure: 'rounds', dashed: 0 },
  { measure: 'hops', dashed: 0 },
  { measure: 'informed', dashed: 2 },
])('murmur gets $dashed theoretical curves for --measure $measure', async ({ measure, dashed }) => {
  expect(await plot(`${CONVERGENCE} --seed 1 --measure ${measure}`)).toMatchObject({
    solid: 2,
    dashed,
  })
})

test('push and pull get a theoretical curve each, and other protocols none', async () => {
  const protocols = '--protocols push,pull,cassandra'
  expect(
    await plot(`convergence --loss 0,10 --nodes 4 ${protocols} --measure rounds --seed 1`),
  ).toMatchObject({
    xTicks: ['0 %', '10 %'],
    solid: 3,
    dashed: 2,
  })
})

test('--against draws one curve for each list of protocol settings', async () => {
  const flags = '--protocols push:fanout=1,2,pull:fanout=1,2,3 --measure rounds --against hops'
  expect(await plot(`convergence --nodes 6 --seed 1 ${flags}`)).toMatchObject({
    solid: 2,
    command: `murmur simulate convergence --nodes 6 --seed 1 ${flags}`,
  })
})

test('the option that is typed first is the x axis, even if it is not a number', async () => {
  expect(await plot('detection --crash one,tenth --nodes 3,4,5 --seed 1')).toMatchObject({
    xTicks: ['one', 'tenth'],
    solid: 3,
  })
})

test.each(['--seed 1', '--seed 1 --measure rounds', '--seed 1 --measure rounds --against hops'])(
  'with %s, a time that no protocol reached is replaced by its coverage',
  async (flags) => {
    const { title } = await plot(`convergence --nodes 12 --protocols push:rounds=1 ${flags}`)
    expect(title).toContain(getTitle('factCoverage'))
  },
)

test.each(['1,5,50,500', '0,1,10,100,1000', '100,101,102,900', '500,5,50'])(
  'the x axis labels each of the delays %s',
  async (delays) => {
    const { xTicks } = await plot(
      `convergence --nodes 3 --protocols push --seed 1 --delay ${delays}`,
    )
    const sorted = delays
      .split(',')
      .map(Number)
      .sort((one, other) => one - other)
    expect(xTicks).toEqual(sorted.map((ms) => (ms === 1000 ? '1 s' : `${ms} ms`)))
  },
)

test('of forty values, the x axis labels the first, the last and as many others as fit', async () => {
  const delays = Array.from({ length: 40 }, (_, i) => 100 + i).join()
  const { xTicks } = await plot(`convergence --nodes 3 --protocols push --seed 1 --delay ${delays}`)
  expect([xTicks[0], xTicks.at(-1), xTicks.length]).toEqual(['100 ms', '139 ms', 10])
})
