/** A run's report in Chromium, at phone width. Skipped if Chromium is missing. */
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { chromium, type Browser, type Page } from 'playwright-core'
import { assertDefined } from '../../../src/base/assert.ts'
import { browserPath } from '../../harness/browser.ts'
import { TEST_TIMEOUT_MS } from '../../harness/until.ts'

const SCENARIO = `name: grid
nodes: 16
settled: true
graph: { kind: grid }
steps:
  - { at: 1 s, fault: { kind: publish, node: n1, key: release, value: v2 } }
duration: 8 s
`

const describeIfAvailable = browserPath === undefined ? describe.skip : describe

describeIfAvailable('the report of a run on a graph (needs Chromium)', () => {
  let folder = ''
  let browser: Browser

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'murmur-report-'))
    const scenario = join(folder, 'grid.yaml')
    writeFileSync(scenario, SCENARIO)
    const options = ['--compare', 'push,push-pull', '--report', join(folder, 'report.html')]
    execFileSync(process.execPath, ['dist/murmur.js', 'simulate', scenario, ...options], {
      stdio: 'pipe',
    })
    browser = await chromium.launch({
      executablePath: assertDefined(browserPath, 'a browser'),
      args: ['--no-sandbox'],
      timeout: TEST_TIMEOUT_MS,
    })
  })

  afterAll(async () => {
    await browser.close()
    rmSync(folder, { recursive: true })
  })

  async function openReport(): Promise<Page> {
    const viewport = { width: 390, height: 844 }
    const page = await browser.newPage({ viewport, reducedMotion: 'reduce' })
    page.setDefaultTimeout(TEST_TIMEOUT_MS)
    await page.goto(pathToFileURL(join(folder, 'report.html')).href)
    return page
  }

  test('has nothing that scrolls sideways', async () => {
    const page = await openReport()
    const overflowing = await page.evaluate(`[...document.querySelectorAll('html, .card, .wide')]
      .filter((each) => each.scrollWidth > each.clientWidth).map((each) => each.className)`)
    expect(overflowing).toEqual([])
  })

  test('replays the update, and its controls agree with the picture after going back', async () => {
    const page = await openReport()
    const slider = page.getByRole('slider')
    const menu = page.getByLabel('First protocol')
    const informed = page.locator('.knows')
    const read = () => Promise.all([menu.inputValue(), slider.inputValue(), informed.count()])
    const atFirst = await read()
    await menu.selectOption('push-pull')
    expect(await informed.count()).toBe(2 * 16)
    await slider.fill('0')
    expect(await informed.count()).toBe(2)
    await page.goto('about:blank')
    await page.goBack()
    expect(await read()).toEqual(atFirst)
  })
})
