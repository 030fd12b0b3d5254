/**
 * Finds the way through the book and the manual's site in Chromium, on a phone and by keyboard.
 * Skipped if Chromium or mdBook is missing.
 */
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { chromium, type Browser, type Locator, type Page } from 'playwright-core'
import { findMdbook } from '../../scripts/mdbook.ts'
import { buildManual, linkBookToManual } from '../../scripts/site.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { browserPath } from '../harness/browser.ts'
import { TEST_TIMEOUT_MS, until } from '../harness/until.ts'

const PHONE = 390
const TABLET = 1024
const DESKTOP = 1280

const mdbook = findMdbook(process.env)
const describeIfAvailable = browserPath === undefined || mdbook === null ? describe.skip : describe

describeIfAvailable('navigation (needs Chromium and mdBook)', () => {
  let folder = ''
  let browser: Browser

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'murmur-navigation-'))
    const program = assertDefined(mdbook, 'mdBook')
    buildManual(program, folder)
    execFileSync(program, ['build', '.', '--dest-dir', join(folder, 'book')], { stdio: 'pipe' })
    linkBookToManual(folder)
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

  const urlOf = (path: string): string => `${pathToFileURL(folder).href}/${path}`

  async function open(path: string, width: number): Promise<Page> {
    const page = await browser.newPage({ viewport: { width, height: 844 } })
    page.setDefaultTimeout(TEST_TIMEOUT_MS)
    await page.goto(urlOf(path))
    return page
  }

  async function leaveAndReturn(page: Page): Promise<void> {
    await page.goto(urlOf('index.html'))
    await page.goBack()
  }

  describe.each([
    ['the book', 'book/04-failure-detection.html'],
    ['the manual', 'docs/guarantees.html'],
  ])('%s', (_, path) => {
    const findToggle = (page: Page): Locator =>
      page.getByRole('button', { name: 'Toggle Table of Contents' })
    const findContents = (page: Page): Locator => page.locator('#mdbook-sidebar')

    async function expectContents(page: Page, isOpen: boolean): Promise<void> {
      expect(await findToggle(page).getAttribute('aria-expanded')).toBe(String(isOpen))
      if (isOpen) expect(await findContents(page).isVisible()).toBe(true)
      else await findContents(page).waitFor({ state: 'hidden' })
      expect(await page.locator('#mdbook-sidebar-toggle-anchor').isChecked()).toBe(isOpen)
    }

    test.each([PHONE, TABLET])(
      'at %i px, the contents open, lead to a page, and leave no gap after going back',
      async (width) => {
        const page = await open(path, width)
        await findToggle(page).click()
        await expectContents(page, true)
        await findContents(page).getByRole('link').nth(1).click()
        await page.waitForURL((url) => url.href !== urlOf(path))
        await page.goBack()
        await expectContents(page, false)
      },
    )

    test.each(['Enter', 'Space'])('%s closes the contents, and opens them again', async (key) => {
      const page = await open(path, DESKTOP)
      for (const isOpen of [false, true]) {
        await findToggle(page).press(key)
        await expectContents(page, isOpen)
      }
    })

    test('contents that are opened by a key get the focus', async () => {
      const page = await open(path, PHONE)
      await findToggle(page).press('Enter')
      await page.keyboard.press('Tab')
      expect(await findContents(page).locator(':focus').count()).toBe(1)
    })

    test.each([
      { width: PHONE, staysOpen: false },
      { width: DESKTOP, staysOpen: true },
    ])(
      'at $width px, a link to a section leaves the contents open: $staysOpen',
      async ({ width, staysOpen }) => {
        const page = await open(path, width)
        if (width === PHONE) await findToggle(page).click()
        await findContents(page).locator('a[href^="#"]').first().click()
        await expectContents(page, staysOpen)
      },
    )

    test('the first link skips the contents', async () => {
      const page = await open(path, DESKTOP)
      await page.keyboard.press('Tab')
      expect(await isOnScreen(page.locator(':focus'))).toBe(true)
      await page.keyboard.press('Enter')
      await page.keyboard.press('Tab')
      expect(await page.locator('main :focus').count()).toBe(1)
    })
  })

  test('an arrow key scrolls a wide listing, and turns the page only outside controls', async () => {
    const path = 'book/18-swim.html'
    const page = await open(path, PHONE)
    const listing = page.locator('pre > code[tabindex]:visible').first()
    await listing.press('ArrowRight')
    await page.waitForFunction('document.activeElement.scrollLeft > 0')
    for (const control of ['summary', '.languages button'])
      await page.locator(control).first().press('ArrowRight')
    await page.locator('main p a').first().press('ArrowLeft')
    await page.waitForURL(urlOf('book/17-gossip-dissemination.html'))
  })

  test.each([
    ['03-gossip', 'Dead', '20'],
    ['03-gossip', 'Time', '3'],
    ['04-failure-detection', 'Silence allowed', '3000'],
  ])('in %s, the slider "%s" agrees with its figure after going back', async (name, label, to) => {
    const page = await open(`book/${name}.html`, DESKTOP)
    const slider = page.getByRole('slider', { name: label })
    const read = () => Promise.all([slider.inputValue(), slider.getAttribute('aria-valuetext')])
    const states = [await read()]
    await slider.fill(to)
    states.push(await read())
    await leaveAndReturn(page)
    expect(states).toContainEqual(await read())
  })

  test('the switch agrees with the rules after another chapter has changed it', async () => {
    const page = await open('book/18-swim.html', DESKTOP)
    const toggle = page.getByRole('switch')
    await toggle.check()
    await page.goto(urlOf('book/21-consistent-hashing.html'))
    await toggle.uncheck()
    await page.goBack()
    expect(await page.locator('details[open]').count()).toBe(0)
    expect(await toggle.isChecked()).toBe(false)
  })

  test('the book leads to the manual', async () => {
    const page = await open('book/index.html', DESKTOP)
    await page.locator('main a', { hasText: 'docs/tour.md' }).click()
    await page.waitForURL(urlOf('docs/tour.html'))
    expect(await page.locator('main h1').count()).toBe(1)
  })

  test('a search marks a single letter only as a word, and only if it has no longer word', async () => {
    const listMarks = async (path: string): Promise<Set<string>> => {
      const marks = await (await open(path, DESKTOP)).locator('mark').allTextContents()
      return new Set(marks.map((text) => text.toLowerCase()))
    }
    expect(await listMarks('docs/nodes.html?highlight=replace%20a%20dead%20node')).toEqual(
      new Set(['replace', 'dead', 'node']),
    )
    const page = await open('book/09-dynamo-riak-redis.html?highlight=W', DESKTOP)
    const words = (await page.locator('main').textContent())?.match(/\bw\b/gi) ?? []
    expect(words.length).toBeGreaterThan(0)
    expect(await page.locator('mark').count()).toBeGreaterThan(0)
    expect(await page.locator('mark').count()).toBeLessThanOrEqual(words.length)
  })

  test('a search result unfolds the rule with its match, and no other', async () => {
    const page = await open('book/index.html?search=relayAt', PHONE)
    await page.locator('#mdbook-searchresults a[href$="#indirect-probes"]').click()
    await page.waitForURL(/highlight=/)
    expect(await page.locator('details[open]').count()).toBe(1)
    await until(() => isOnScreen(page.locator('details[open] mark').first()))
    await page.goto(urlOf('book/21-consistent-hashing.html'))
    expect(await page.locator('details[open]').count()).toBe(0)
  })
})

async function isOnScreen(element: Locator): Promise<boolean> {
  const box = await element.boundingBox()
  const { height } = assertDefined(element.page().viewportSize(), 'a viewport')
  return box !== null && box.y >= 0 && box.y + box.height <= height
}
