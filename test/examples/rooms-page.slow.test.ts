/**
 * End-to-end test of the rooms example: three processes, two browsers editing one room, and a kill
 * of the process that owns the room. Skipped if Chromium is missing.
 */
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { chromium, type Browser, type Page } from 'playwright-core'
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import * as v from 'valibot'
import { assertDefined } from '../../src/base/assert.ts'
import { browserPath } from '../harness/browser.ts'
import { ensureBuilt, freeBasePort, LiveCluster } from '../harness/live-cluster.ts'
import { TEST_TIMEOUT_MS, until } from '../harness/until.ts'

const PROGRAM = fileURLToPath(new URL('../../examples/rooms/server.js', import.meta.url))
/** Offset of n1's web page port from its gossip port. */
const PAGE_PORT_OFFSET = 134

const OwnersResponse = v.object({ owners: v.array(v.tuple([v.string(), v.nullable(v.string())])) })
const axe = readFileSync('node_modules/axe-core/axe.min.js', 'utf8')

const describeWithBrowser = browserPath === undefined ? describe.skip : describe
describeWithBrowser(`rooms${browserPath === undefined ? ': Chromium is missing' : ''}`, () => {
  const cluster = new LiveCluster()
  let browser: Browser
  let basePort = 0

  beforeAll(async () => {
    await ensureBuilt()
    basePort = await freeBasePort()
    const agentFlags = ['--kv', '--lock-ttl', '2000', '--program', PROGRAM]
    const up = ['up', '-n', '3', '--detach', '--expect', '3', '--base-port', String(basePort)]
    const { code, err } = await cluster.murmur('local', ...up, '--', ...agentFlags)
    expect({ code, err }).toEqual({ code: 0, err: '' })
    const executablePath = assertDefined(browserPath, 'a browser')
    browser = await chromium.launch({
      executablePath,
      args: ['--no-sandbox'],
      timeout: TEST_TIMEOUT_MS,
    })
  })

  afterAll(async () => {
    await browser.close()
    await cluster.close()
  })

  /** Opens the page served by one process in a separate browser context. */
  async function openPage(process: number): Promise<Page> {
    const page = await browser.newPage()
    page.setDefaultTimeout(TEST_TIMEOUT_MS)
    await page.goto(`http://127.0.0.1:${basePort + PAGE_PORT_OFFSET + process}/#lobby`)
    await page.getByText('This room lives in').waitFor()
    return page
  }

  const write = (page: Page, text: string): Promise<void> =>
    page.getByRole('textbox').pressSequentially(text, { delay: 10 })
  const readText = (page: Page): Promise<string> => page.getByRole('textbox').inputValue()

  async function fetchLobbyOwner(): Promise<string> {
    const response = await fetch(`http://127.0.0.1:${basePort + PAGE_PORT_OFFSET}/where?room=lobby`)
    const [[, owner] = []] = v.parse(OwnersResponse, await response.json()).owners
    return assertDefined(owner ?? undefined, 'the owner')
  }

  test("two browsers keep editing without loss when the room's owner is killed", async () => {
    const a = await openPage(0)
    const b = await openPage(1)
    await write(a, 'The herons are back.')
    await until(async () => (await readText(b)) === 'The herons are back.')
    await b.getByRole('textbox').press('Control+End')
    const owner = await fetchLobbyOwner()
    const kill = cluster.runInProcess('local', 'kill', owner)
    await Promise.all([kill, write(a, ' Two of them.'), write(b, ' By the pier.')])
    for (const page of [a, b]) {
      await page.getByText(`moved from ${owner} to`).waitFor()
      await page.getByText('All is safe.').waitFor()
    }
    await until(async () => (await readText(a)) === (await readText(b)))
    const sortLetters = (text: string): string => text.split(/(?:)/u).sort().join('')
    expect(sortLetters(await readText(a))).toBe(
      sortLetters('The herons are back. Two of them. By the pier.'),
    )
    await a.evaluate(axe)
    const violations = await a.evaluate(
      'axe.run().then(({ violations }) => violations.map(({ id }) => id))',
    )
    expect(violations).toEqual([])
  })
})
