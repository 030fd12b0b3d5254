/** Tests the manual's simulated figures, and the styles that all figures share. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from '@jest/globals'
import { renderSpreadFigure } from '../../../docs/spread-figure.ts'
import { protocolVariants } from '../../../simulations/protocols/configurations.ts'
import { assignStyles } from '../../../simulations/command/report/curve-styles.ts'
import { getProtocolStyle } from '../../../simulations/command/report/protocol-style.ts'
import { builtInProtocols } from '../../../simulations/protocols/catalogue.ts'
import { runCli } from '../../../src/cli/run.ts'
import { FakeContext } from '../../cli/fake-context.ts'
import { keepSeeds } from '../../harness/seed-shift.ts'

keepSeeds('each published figure is the recording of one run')

/** One figure of each kind that a single run draws. Each takes about a second. */
const QUICK_FIGURES = ['convergence', 'rolling', 'small']

test.each(QUICK_FIGURES)(
  'docs/figures/%s.svg is up to date (npm run regenerate -- figures)',
  async (name) => {
    const published = readFileSync(
      new URL(`../../../docs/figures/${name}.svg`, import.meta.url),
      'utf8',
    )
    const [, command = ''] = /<desc>murmur (.*)<\/desc>/.exec(published) ?? []
    const context = new FakeContext()
    context.cwd = mkdtempSync(join(tmpdir(), 'murmur-figure-'))
    try {
      expect(await runCli([...command.split(' '), '--figure', 'new.svg'], context)).toBe(0)
      expect(readFileSync(join(context.cwd, 'new.svg'), 'utf8') === published).toBe(true)
    } finally {
      rmSync(context.cwd, { recursive: true })
    }
  },
)

test('docs/figures/spread.svg is up to date (npm run regenerate -- figures)', async () => {
  const published = readFileSync(
    new URL('../../../docs/figures/spread.svg', import.meta.url),
    'utf8',
  )
  expect((await renderSpreadFigure()) === published).toBe(true)
})

test.each([
  { curves: 'one protocol', protocols: Array.from({ length: 9 }, () => 'push') },
  { curves: 'two protocols, twice each', protocols: ['murmur', 'push', 'murmur', 'push:fanout=2'] },
  { curves: 'all variants', protocols: protocolVariants.map(({ name }) => name) },
])('the curves of $curves differ in colour and in marker', ({ protocols }) => {
  const styles = assignStyles(protocols)
  expect(new Set(styles.map(({ colour }) => colour)).size).toBe(protocols.length)
  expect(new Set(styles.map(({ shape, isHollow }) => `${shape} ${isHollow}`)).size).toBe(
    protocols.length,
  )
})

test('every protocol has a colour of its own, which no setting changes', () => {
  const names = [...protocolVariants, ...builtInProtocols, { name: 'custom' }].map(
    ({ name }) => name,
  )
  expect(new Set(names.map((name) => getProtocolStyle(name).colour)).size).toBe(names.length)
  for (const { name } of protocolVariants)
    expect(getProtocolStyle(`${name}:gossipFanout=2`)).toEqual(getProtocolStyle(name))
})
