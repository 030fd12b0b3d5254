/**
 * Tests the built book: mdBook prints no warnings, all pages exist, all links resolve and the search
 * finds the right chapters. In Chromium, at phone width and in dark mode, it checks accessibility
 * (axe), overflow and the interactive figures. Each "Change it" exercise must print the same in the
 * page as in a terminal. Skipped if Chromium or mdBook is missing.
 */
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { createServer, type Server } from 'node:http'
import { tmpdir } from 'node:os'
import { extname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import {
  chromium,
  type Browser,
  type BrowserContextOptions,
  type Locator,
  type Page,
} from 'playwright-core'
import * as v from 'valibot'
import { readBook } from '../../book/workshop/book.ts'
import { changesIn, inTerminal } from '../../book/workshop/changes.ts'
import { PART_ONE } from '../../book/workshop/shape.ts'
import { hasWarnings } from '../../scripts/book.ts'
import { unindexFigures } from '../../scripts/book-search.ts'
import { findMdbook } from '../../scripts/mdbook.ts'
import { bundleExerciseWorker } from '../../scripts/toys.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { findBrokenLinks } from './broken-links.ts'
import { loadSearch } from './search.ts'
import { browserPath } from '../harness/browser.ts'
import { sample } from '../harness/soak.ts'
import { TEST_TIMEOUT_MS } from '../harness/until.ts'

const mdbook = findMdbook(process.env)
const missing = browserPath === undefined ? 'Chromium' : mdbook === null ? 'mdBook' : undefined

/** One page with interactive figures and one with tables. The soak run adds more. */
const PAGES = [
  ...['04-failure-detection.html', 'appendix/settings.html'],
  ...sample(
    ['introduction.html', '03-gossip.html', '05-partitioning.html', '10-designs-compared.html'],
    [],
  ),
]
const VIEWPORTS = [
  { name: 'on a phone', width: 390, height: 844, theme: 'light' },
  { name: 'in dark mode', width: 1200, height: 900, theme: 'navy' },
] as const

/** Each term, with the chapters that teach it. */
const SEARCHES = [
  { term: 'failure detection', chapters: ['04', '18'] },
  { term: 'phi accrual', chapters: ['04'] },
  { term: 'anti-entropy', chapters: ['03', '17'] },
  { term: 'consistent hashing', chapters: ['05', '21'] },
  { term: 'rebalancing', chapters: ['22', '27'] },
  { term: 'Paxos', chapters: ['23'] },
  { term: 'Raft', chapters: ['22.1'] },
  { term: 'quorum', chapters: ['25'] },
  { term: 'hinted handoff', chapters: ['28'] },
  { term: 'Merkle tree', chapters: ['28'] },
  { term: 'leader election', chapters: ['29'] },
  { term: 'fencing token', chapters: ['29.1'] },
  { term: 'write-ahead log', chapters: ['13', '30'] },
  { term: 'rolling upgrade', chapters: ['33'] },
]

const CONTENT_TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html',
  '.css': 'text/css',
  '.js': 'text/javascript',
  '.svg': 'image/svg+xml',
}

/**
 * Browser script that returns the first characters of each output block or table that overflows its
 * container.
 */
const FIND_OVERFLOW_SCRIPT = `[...document.querySelectorAll('main pre > code:not(.language-ts), main .table-wrapper')]
  .filter((each) => each.scrollWidth > each.clientWidth + 1)
  .map((each) => each.textContent.trim().slice(0, 40))`

const axe = readFileSync('node_modules/axe-core/axe.min.js', 'utf8')

const describeIfAvailable = missing === undefined ? describe : describe.skip
describeIfAvailable(
  `the pages of the book${missing === undefined ? '' : `: ${missing} is missing`}`,
  () => {
    let folder = ''
    /** mdBook's output. Its exit code is 0 even if it prints warnings. */
    let output = ''
    let server: Server
    let browser: Browser
    let baseUrl = ''

    beforeAll(async () => {
      folder = mkdtempSync(join(tmpdir(), 'murmur-book-'))
      const built = spawnSync(
        assertDefined(mdbook, 'mdbook'),
        ['build', '.', '--dest-dir', folder],
        {
          encoding: 'utf8',
          timeout: TEST_TIMEOUT_MS,
        },
      )
      output = `${built.stdout}${built.stderr}`
      if (built.status !== 0) throw built.error ?? new Error(output)
      await bundleExerciseWorker(folder)
      server = await serve(folder)
      const address = server.address()
      baseUrl = `http://127.0.0.1:${typeof address === 'object' ? (address?.port ?? 0) : 0}`
      const executablePath = assertDefined(browserPath, 'a browser')
      browser = await chromium.launch({
        executablePath,
        args: ['--no-sandbox'],
        timeout: TEST_TIMEOUT_MS,
      })
    })

    afterAll(async () => {
      await browser.close()
      server.close()
      rmSync(folder, { recursive: true })
    })

    const read = (name: string): string => readFileSync(join(folder, name), 'utf8')

    const newPage = async (options: BrowserContextOptions = {}): Promise<Page> => {
      const page = await browser.newPage(options)
      page.setDefaultTimeout(TEST_TIMEOUT_MS)
      return page
    }

    test('are built without a warning', () => {
      expect(hasWarnings(output) ? output : '').toBe('')
    })

    test('include every page listed in SUMMARY.md', () => {
      const listed =
        readBook()
          .pages.get('SUMMARY.md')
          ?.matchAll(/\]\(([^)]+)\.md\)/g) ?? []
      const pages = [...listed].map(([, page = '']) => page)
      expect(pages.length).toBeGreaterThan(10)
      expect(pages.filter((page) => !existsSync(join(folder, `${page}.html`)))).toEqual([])
    })

    test('show the outputs and tables of Part I without overflow at every width', async () => {
      const page = await newPage()
      const overflowing: string[] = []
      const firstPart = [...readBook().pages.keys()]
        .filter((each) => PART_ONE.test(each))
        .map((each) => each.replace(/md$/, 'html'))
      // All pages share one style sheet, so only the soak run checks every page.
      for (const name of sample(firstPart, firstPart.slice(0, 3))) {
        // Load at phone width, because a wide page opens the sidebar, which then stays open.
        await page.setViewportSize(VIEWPORTS[0])
        await page.goto(`${baseUrl}/${name}`)
        for (const { name: viewportName, width, height } of VIEWPORTS) {
          await page.setViewportSize({ width, height })
          const found = v.parse(v.array(v.string()), await page.evaluate(FIND_OVERFLOW_SCRIPT))
          overflowing.push(...found.map((excerpt) => `${name} ${viewportName}: ${excerpt}`))
        }
      }
      expect(overflowing).toEqual([])
      await page.close()
    })

    test('have no broken links', () => {
      expect(findBrokenLinks(folder)).toEqual([])
    })

    test('a source file named in a code tour links to a copy of that file', () => {
      const path = 'src/gossip/probes/prober.ts'
      expect(read('18-swim.html')).toContain(`<a href="source/${path}.txt">`)
      expect(read(`source/${path}.txt`)).toBe(readFileSync(path, 'utf8'))
    })

    describe('the search', () => {
      let search: (term: string) => string[]

      beforeAll(() => {
        unindexFigures(folder)
        search = loadSearch(folder)
      })

      test('ignores the labels of a diagram, but not the text around it', () => {
        const start = '19-local-health.html#19-phi-accrual-and-local-health'
        expect(search('planner')).not.toContain(start)
        expect(search('pauses history decides silent')).toContain(start)
      })

      test.each(SEARCHES)('for "$term" ranks its chapter first or second', (expected) => {
        const topChapters = search(expected.term)
          .slice(0, 2)
          .map((url) => url.split('-')[0])
        expect(topChapters.join(' ')).toMatch(
          new RegExp(`(^| )(${expected.chapters.join('|')})( |$)`),
        )
      })
    })

    describe.each(VIEWPORTS)('$name', ({ width, height, theme }) => {
      let page: Page
      /** Script errors on the current page. */
      let errors: string[] = []

      beforeAll(async () => {
        page = await newPage({ viewport: { width, height } })
        page.on('pageerror', (error) => errors.push(error.message))
        await page.addInitScript(`localStorage.setItem('mdbook-theme', '${theme}')`)
      })

      afterAll(() => page.close())

      // All pages use the same colours, so one page with a figure is enough in dark mode.
      const pages = theme === 'light' ? PAGES : sample(PAGES, PAGES.slice(0, 1))
      test.each(pages)(
        '%s has no accessibility violations, overflow or script errors',
        async (name) => {
          errors = []
          await page.goto(`${baseUrl}/${name}`)
          expect(await findAxeViolations(page, sample(true, name === pages[0]))).toEqual([])
          const overflowPx = await page.evaluate(
            'document.documentElement.scrollWidth - innerWidth',
          )
          expect(overflowPx).toBe(0)
          expect(errors).toEqual([])
        },
      )
    })

    test.each([
      { term: 'φ', isFound: true },
      { term: '→', isFound: false },
    ])('a search for $term has a legible outcome in dark mode', async ({ term, isFound }) => {
      const page = await newPage()
      await page.addInitScript(`localStorage.setItem('mdbook-theme', 'navy')`)
      await page.goto(`${baseUrl}/index.html`)
      await page.keyboard.press('s')
      await page.locator('#mdbook-searchbar').fill('gossip')
      await page.locator('#mdbook-searchresults li').first().waitFor()
      await page.locator('#mdbook-searchbar').fill(term)
      await page.locator('#mdbook-searchresults-header', { hasText: term }).waitFor()
      expect((await page.locator('#mdbook-searchresults li').count()) > 0).toBe(isFound)
      await page.evaluate(axe)
      const faint = await page.evaluate(`axe
        .run('.menu-title, #mdbook-searchresults-header', { runOnly: 'color-contrast-enhanced' })
        .then(({ violations }) => violations.flatMap(({ nodes }) => nodes.map(({ html }) => html)))`)
      expect(faint).toEqual([])
      await page.close()
    })

    test('the epidemic figure spreads an infection to all live nodes', async () => {
      const page = await newPage()
      await page.clock.install()
      await page.goto(`${baseUrl}/03-gossip.html`)
      await page.getByLabel('Dead').fill('20')
      await page.getByRole('button', { name: 'Start a new infection' }).click()
      expect(await page.getByText('40 of 40 know').count()).toBe(0)
      await page.clock.runFor(10_000)
      expect(await page.getByText('40 of 40 know').count()).toBe(2)
      await page.close()
    })

    test('one switch opens and folds the rules of all chapters, and no other answer', async () => {
      const page = await newPage()
      const toggle = page.getByRole('switch', { name: 'Open all rules' })
      const listOpen = () => page.locator('details[open] > summary').allTextContents()
      const listRules = () => page.locator('summary', { hasText: /^The rule$/ }).allTextContents()
      await page.goto(`${baseUrl}/18-swim.html`)
      expect(await listOpen()).toEqual([])
      await toggle.check()
      expect(await listOpen()).toEqual(await listRules())
      await page.goto(`${baseUrl}/21-consistent-hashing.html`)
      expect(await listOpen()).toContain('The rule')
      expect(await listOpen()).toEqual(await listRules())
      await toggle.uncheck()
      expect(await listOpen()).toEqual([])
      await page.close()
    })

    test('interactive figures work from a file URL', async () => {
      const page = await newPage()
      await page.goto(pathToFileURL(join(folder, '04-failure-detection.html')).href)
      await page.getByText('the death is noticed after').first().waitFor()
      await page.close()
    })

    test('the phi curve follows its sliders', async () => {
      const page = await newPage()
      await page.goto(`${baseUrl}/04-failure-detection.html`)
      await page.getByText('1 false alarm; the death is noticed after').first().waitFor()
      await page.getByLabel('Silence allowed').fill('4000')
      await page.getByText('No false alarm').first().waitFor()
      await page.close()
    })

    describe('"Change it" exercises, from a file URL at phone width', () => {
      const book = readBook()
      const changes = changesIn(book)
      const first = assertDefined(changes[0], 'a change')
      let page: Page

      beforeAll(async () => {
        page = await newPage({ viewport: VIEWPORTS[0] })
      })

      afterAll(() => page.close())

      /** Locates an exercise's box, loading its page first if necessary. */
      async function openExercise(change: typeof first, target = page): Promise<Locator> {
        const address = pathToFileURL(join(folder, change.page.replace(/md$/, 'html'))).href
        if (target.url() !== address) await target.goto(address)
        const changesOnPage = changes.filter((each) => each.page === change.page)
        return target.locator('.change').nth(changesOnPage.indexOf(change))
      }

      /** Runs an exercise with the keyboard shortcut and returns the final status message. */
      async function runExercise(box: Locator, lines?: string): Promise<string | null> {
        const editor = box.getByLabel('Replacement')
        if (lines !== undefined) await editor.fill(lines)
        await editor.press('Control+Enter')
        await box.getByRole('button', { name: 'Run' }).waitFor()
        return box.getByRole('status').textContent()
      }

      test('every exercise in the text has a diff', () => {
        const output = [...book.pages].flatMap(([name, text]) =>
          (text.match(/\*\*Change it\.\*\*/g) ?? []).map(() => name),
        )
        expect(changes.map((change) => change.page)).toEqual(output)
      })

      test.each(sample(changes, [first]))(
        '$page: $path prints the same output as in a terminal',
        async (change) => {
          const box = await openExercise(change)
          expect(await runExercise(box)).toMatch(/^Done\./)
          const [command, ...printed] = (await box.locator('.printed code').innerText()).split('\n')
          expect(change.behind).toContain(`\`${command?.slice(2)}\``)
          expect(printed.join('\n')).toBe(await inTerminal(change))
          expect(await box.locator('.result').allTextContents()).not.toContain('no figure')
          expect(await page.evaluate(FIND_OVERFLOW_SCRIPT)).toEqual([])
          expect(await findAxeViolations(page, true)).toEqual([])
        },
      )

      test.each([
        ['a syntax error', 'this.nextBeat += 1\nthis.send(', /cannot be read as TypeScript/],
        ['an endless loop', 'while (true) {}', /loop of yours has turned/],
        ...sample<[string, string, RegExp][]>(
          [
            ['two words', '// a\nnext beat', /TypeScript in line 2 of yours: Unexpected token/],
            ['a name twice', 'let a = 1; let a = 2', /cannot be read.* already been declared/],
            ['an unknown name', 'nextBeat += 1', /broke off with "nextBeat is not defined"/],
            ['a loop that sends', 'while (true) this.send("", "alive")', /loop of yours/],
            ['a list that grows', 'const a = [1]; for (const b of a) a.push(b)', /loop of yours/],
            ['a loop without a head', 'for (;;);', /loop of yours/],
            [
              'a loop that ends',
              'for (let i: number = 0; i < 2; i++) this.nextBeat += 250',
              /: 6\./,
            ],
            ['a recursion', 'const f = (): number => f() + 1; f()', /broke off with "Maximum/],
            [
              'a flood',
              'this.nextBeat += 1000; this.onMessage = (to) => { this.send(to); this.send(to) }',
              /A million messages/,
            ],
            ['a timer that stands', '', /broke off|are waiting/],
          ],
          [],
        ),
      ])('%s produces an explanatory status message', async (_, lines, expected) => {
        expect(await runExercise(await openExercise(first), lines)).toMatch(expected)
      })

      test('runs the original code and shows the result next to the prediction', async () => {
        const box = await openExercise(first)
        await box.getByRole('button', { name: 'Use the original' }).click()
        await box.getByLabel('Your prediction').fill('4')
        expect(await runExercise(box)).toBe(
          'Done. Seconds in which they disagree: 8. You predicted 4.',
        )
        expect(await box.locator('.result').textContent()).toBe('8')
      })

      test('a runaway computation can be stopped by the button, and otherwise times out', async () => {
        const ownPage = await newPage()
        await ownPage.clock.install()
        const box = await openExercise(first, ownPage)
        await box.getByLabel('Replacement').fill('const f = (n) => n && f(n - 1) + f(n - 1); f(99)')
        const firstWorker = ownPage.waitForEvent('worker')
        await box.getByRole('button', { name: 'Run' }).click()
        await firstWorker
        await box.getByRole('button', { name: 'Stop' }).press('Enter')
        await box.getByText('You have stopped the run.').waitFor()
        const started = ownPage.waitForEvent('worker')
        await box.getByRole('button', { name: 'Run' }).click()
        const ended = (await started).waitForEvent('close')
        await ownPage.clock.runFor(90_000)
        await box.getByText('No end after 90 s').waitFor()
        await ended
        await ownPage.close()
      })

      test.each([
        ['without JavaScript', { javaScriptEnabled: false }, 'screen'],
        ['in print', {}, 'print'],
      ] as const)('%s, shows only the diff and its command', async (_, options, media) => {
        const ownPage = await newPage(options)
        await ownPage.emulateMedia({ media })
        const text = await (await openExercise(first, ownPage)).innerText()
        expect(text).toContain(`--- ${first.path}`)
        expect(text).toContain('node scripts/lesson.mjs opinions')
        expect(text).not.toMatch(/Your prediction|Replacement/)
        await ownPage.close()
      })
    })
  },
)

/**
 * Returns the accessibility violations that axe finds, each with its rule and elements.
 *
 * @param checksContrast whether to check colour contrast, the slowest rule by far
 */
async function findAxeViolations(page: Page, checksContrast: boolean): Promise<unknown> {
  await page.evaluate(axe)
  const options = {
    resultTypes: ['violations'],
    rules: { 'color-contrast': { enabled: checksContrast } },
  }
  return page.evaluate(`axe.run(${JSON.stringify(options)}).then(({ violations }) =>
    violations.map(({ id, nodes }) => id + ': ' + nodes.map(({ html }) => html.slice(0, 120)).join(' | ')))`)
}

function serve(folder: string): Promise<Server> {
  const server = createServer(({ url = '/' }, response) => {
    try {
      const file = join(folder, decodeURIComponent(url.split('?')[0] ?? ''))
      const body = readFileSync(file)
      response
        .setHeader('content-type', CONTENT_TYPES[extname(file)] ?? 'application/octet-stream')
        .end(body)
    } catch {
      response.writeHead(404).end()
    }
  })
  return new Promise((resolve) => server.listen(0, '127.0.0.1', () => resolve(server)))
}
