/**
 * End-to-end test of the rooms example: three processes, two browsers editing one room, and a kill
 * of the process that owns the room. Skipped if Chromium is missing.
 */
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { chromium, type Browser, type Page } from 'playwright-core'
import { readFileSync } from 'node:fs'
import * as v from 'valibot'
import { assertDefined } from '../../src/base/assert.js'
import { browserPath } from '../browser.js'
import { buildCommand, freeBasePort, LiveCluster } from '../cli/live-cluster.js'
import { PATIENCE, until } from '../until.js'

const PROGRAM = new URL('../../examples/rooms/server.js', import.meta.url).pathname
/** Offset of n1's web page port from its gossip port. */
const PAGE = 134

const Where = v.object({ owners: v.array(v.tuple([v.string(), v.nullable(v.string())])) })
const axe = readFileSync('node_modules/axe-core/axe.min.js', 'utf8')

const here = browserPath === undefined ? describe.skip : describe
here(`rooms${browserPath === undefined ? ': Chromium is missing' : ''}`, () => {
  const cluster = new LiveCluster()
  let browser: Browser
  let base = 0

  beforeAll(async () => {
    await buildCommand()
    base = await freeBasePort()
    const own = ['--kv', '--lock-ttl', '2000', '--program', PROGRAM]
    const up = ['up', '-n', '3', '--detach', '--expect', '3', '--base-port', String(base)]
    const { code, err } = await cluster.murmur('local', ...up, '--', ...own)
    expect({ code, err }).toEqual({ code: 0, err: '' })
    const executablePath = assertDefined(browserPath, 'a browser')
    browser = await chromium.launch({ executablePath, args: ['--no-sandbox'], timeout: PATIENCE })
  })

  afterAll(async () => {
    await browser.close()
    await cluster.close()
  })

  /** Opens the page served by one process in a separate browser context. */
  async function open(process: number): Promise<Page> {
    const page = await browser.newPage()
    page.setDefaultTimeout(PATIENCE)
    await page.goto(`http://127.0.0.1:${base + PAGE + process}/#lobby`)
    await page.getByText('This room lives in').waitFor()
    return page
  }

  const write = (page: Page, text: string): Promise<void> =>
    page.getByRole('textbox').pressSequentially(text, { delay: 10 })
  const textOf = (page: Page): Promise<string> => page.getByRole('textbox').inputValue()

  async function ownerOfLobby(): Promise<string> {
    const answer = await fetch(`http://127.0.0.1:${base + PAGE}/where?room=lobby`)
    const [[, owner] = []] = v.parse(Where, await answer.json()).owners
    return assertDefined(owner ?? undefined, 'the owner')
  }

  test("two browsers keep editing without loss when the room's owner is killed", async () => {
    const [a, b] = [await open(0), await open(1)]
    await write(a, 'The herons are back.')
    await until(async () => (await textOf(b)) === 'The herons are back.')
    await b.getByRole('textbox').press('Control+End')
    const owner = await ownerOfLobby()
    const kill = cluster.ask('local', 'kill', owner)
    await Promise.all([kill, write(a, ' Two of them.'), write(b, ' By the pier.')])
    for (const page of [a, b]) {
      await page.getByText(`moved from ${owner} to`).waitFor()
      await page.getByText('All is safe.').waitFor()
    }
    await until(async () => (await textOf(a)) === (await textOf(b)))
    const letters = (text: string): string => text.split(/(?:)/u).sort().join('')
    expect(letters(await textOf(a))).toBe(letters('The herons are back. Two of them. By the pier.'))
    await a.evaluate(axe)
    const found = await a.evaluate(
      'axe.run().then(({ violations }) => violations.map(({ id }) => id))',
    )
    expect(found).toEqual([])
  })
})
