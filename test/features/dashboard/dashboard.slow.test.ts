/**
 * Tests the dashboard of a live cluster in Chromium: failure tolerance, outage history, locks,
 * operator actions and loss of the agent. Skipped if Chromium is not installed.
 */
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { gzipSync } from 'node:zlib'
import { chromium, type Browser, type BrowserContextOptions } from 'playwright-core'
import type { Page, Route } from 'playwright-core'
import { runAgent } from '../../../src/compose/agent.ts'
import { openApi } from '../../../src/agent/api/server.ts'
import { createGrant } from '../../../src/features/security/api/grants.ts'
import { configurationOf } from '../../../src/agent/configuration/configuration.ts'
import { silentLog } from '../../../src/agent/events/log.ts'
import { deferred } from '../../../src/agent/system/deferred.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { getTokenRing } from '../../../src/cluster/plan/layout.ts'
import { createClusterStatus } from '../../../src/reports/status.ts'
import { tokenOf } from '../../../src/ring/token.ts'
import { getPlacement } from '../../../src/ring/placement.ts'
import { networkTopologyStrategy } from '../../../src/ring/replication.ts'
import { browserPath } from '../../harness/browser.ts'
import { ensureBuilt, freeBasePort, LiveCluster } from '../../harness/live-cluster.ts'
import { TEST_TIMEOUT_MS, until } from '../../harness/until.ts'
import { withFeatures } from '../../agent/fake-sources.ts'
import { createLargeRingSources, createRingSources } from '../../agent/large-ring.ts'
import {
  applyChanges,
  bootstrapRing,
  createJoiningNode,
  hostIdFor,
  withKeyspace,
} from '../../cluster/fixture.ts'
import { IDLE_MOVES } from '../../cli/idle-responses.ts'

/** Size budget of the page after compression. */
const MAX_GZIPPED_PAGE_BYTES = 80 * 1024
const axe = readFileSync('node_modules/axe-core/axe.min.js', 'utf8')
const PHONE = { viewport: { width: 390, height: 844 } }

const describeWithBrowser = browserPath === undefined ? describe.skip : describe
describeWithBrowser(
  `the dashboard${browserPath === undefined ? ': Chromium is missing' : ''}`,
  () => {
    let cluster: LiveCluster
    let browser: Browser
    let page: Page
    /** Every URL that the page requested. */
    let requestedUrls: string[] = []

    beforeAll(async () => {
      await ensureBuilt()
      const executablePath = assertDefined(browserPath, 'a browser')
      browser = await chromium.launch({
        executablePath,
        args: ['--no-sandbox'],
        timeout: TEST_TIMEOUT_MS,
      })
    })

    afterAll(() => browser.close())

    async function startCluster(): Promise<void> {
      cluster = new LiveCluster()
      const base = String(await freeBasePort())
      const up = ['up', '-n', '5', '--detach', '--expect', '5', '--base-port', base, '--', '--kv']
      const { code, err } = await cluster.murmur('local', ...up)
      expect({ code, err }).toEqual({ code: 0, err: '' })
      const create = ['create', 'shop', '--replication', 'dc1=3', '--wait', '--api', 'n1']
      expect((await cluster.runInProcess('keyspace', ...create)).code).toBe(0)
      requestedUrls = []
      page = await openPage(cluster.url('n1'))
      page.on('request', (request) => requestedUrls.push(request.url()))
      await page.reload()
    }

    async function stopCluster(): Promise<void> {
      await page.close()
      await cluster.close()
    }

    async function openPage(
      url: string,
      contextOptions: BrowserContextOptions = {},
    ): Promise<Page> {
      const opened = await browser.newPage(contextOptions)
      opened.setDefaultTimeout(TEST_TIMEOUT_MS)
      await opened.goto(url)
      return opened
    }

    const waitForText = (text: string | RegExp, target = page): Promise<void> =>
      target.getByText(text).first().waitFor()
    const clickButton = (name: string | RegExp, target = page): Promise<void> =>
      target.getByRole('button', { name, exact: true }).click()

    /**
     * Waits until `count` rows of the node table show `response` in the last column (safe to stop).
     */
    const waitForCanStop = (
      target: Page,
      expected: 'yes' | 'no' | 'unknown',
      count: number,
    ): Promise<void> =>
      target
        .getByRole('row', { name: new RegExp(`^n\\d .* ${expected}$`) })
        .nth(count - 1)
        .waitFor()
    const waitForFigure = (title: string, value: RegExp): Promise<void> =>
      page.locator('.figure', { hasText: title }).locator('.value', { hasText: value }).waitFor()

    /** Returns a key that has a replica on the node. */
    async function findKeyReplicatedOn(node: string): Promise<string> {
      for (let i = 0; ; i++) {
        const response = await fetch(`${cluster.url('n1')}/v1/endpoints?keyspace=shop&key=row${i}`)
        if ((await response.text()).includes(`"${node}"`)) return `row${i}`
      }
    }

    test("shows a silent node's phi rising, until the node responds again", async () => {
      const small = new LiveCluster()
      const base = String(await freeBasePort())
      // The long pause keeps the node suspected, however slow the browser is.
      const up = [
        'up',
        '-n',
        '3',
        '--detach',
        '--base-port',
        base,
        '--',
        '--phi-acceptable-pause',
        '60000',
      ]
      try {
        expect((await small.murmur('local', ...up)).code).toBe(0)
        const opened = await openPage(small.url('n1'))
        const meter = opened.getByRole('row', { name: /^n3 / }).getByRole('progressbar')
        const readPhi = async () => Number(await meter.getAttribute('value'))
        process.kill(small.pid('n3'), 'SIGSTOP')
        try {
          const first = await readPhi()
          await until(async () => (await readPhi()) > first)
          expect(await meter.getAttribute('max')).toBe('8')
        } finally {
          process.kill(small.pid('n3'), 'SIGCONT')
        }
        await meter.waitFor({ state: 'detached' })
        await opened.close()
      } finally {
        await small.close()
      }
    })

    // These tests share a cluster, because they leave its nodes and rows unchanged.
    describe('of a healthy cluster', () => {
      beforeAll(startCluster)
      afterAll(stopCluster)

      test('shows a healthy cluster and which nodes can stop, and contacts only its own agent', async () => {
        await waitForCanStop(page, 'yes', 5)
        await waitForFigure('Under-replicated ranges', /^0 of 80$/)
        expect(await page.getByRole('region', { name: 'State' }).textContent()).not.toContain('`')
        await page
          .getByRole('row', { name: /^n2 up .* 127\.0\.0\.1:\d+ \([\d.]+ ms\) \d+\.\d+\.\d+ / })
          .waitFor()
        await page.getByRole('searchbox', { name: 'Key' }).fill('user:17')
        await clickButton('Find')
        await waitForText(/^Replicas of user:17: n\d, n\d, n\d\.$/)
        const origin = new URL(cluster.url('n1')).origin
        expect(requestedUrls.length).toBeGreaterThan(5)
        expect(
          requestedUrls.filter((url) => !url.startsWith(origin) && !url.startsWith('data:')),
        ).toEqual([])
        const file = await (await fetch(cluster.url('n1'))).text()
        expect(gzipSync(file).length).toBeLessThan(MAX_GZIPPED_PAGE_BYTES)
      })

      test('lists registered services with their state and the reason for it', async () => {
        expect((await cluster.runInProcess('service', 'add', 'web:9', '--api', 'n2')).err).toBe('')
        await page.getByRole('row', { name: /^web starting .* n2 .*port 9$/ }).waitFor()
        await cluster.runInProcess('service', 'remove', 'web:9', '--api', 'n2')
        // Events are shown as readable text, not as event codes.
        await page.locator('.events').getByText('Ring changed').first().waitFor()
      })

      test('edits a multi-line setting without corrupting it', async () => {
        const readSetting = async (): Promise<unknown> =>
          JSON.parse(
            (await cluster.runInProcess('config', 'get', 'app.flags', '--json', '--api', 'n1')).out,
          )
        const flags = '{\n  "beta": true, "who": "👩‍🚀"\n}'
        await cluster.runInProcess('config', 'set', 'app.flags', flags, '--wait', '--api', 'n1')
        const tab = await openPage(cluster.url('n1'))
        await tab.getByText('Cluster settings', { exact: true }).click()
        await tab.getByRole('rowheader', { name: 'app.flags' }).waitFor()
        expect(await tab.getByText(/^\(default: \)$/).count()).toBe(0)
        await clickButton('Set app.flags', tab)
        const dialog = tab.getByRole('dialog')
        const field = dialog.getByRole('textbox')
        await field.fill((await field.inputValue()).replace('true', 'false'))
        await clickButton('Preview', tab)
        await dialog.getByRole('button', { name: 'Set app.flags' }).click()
        await clickButton('Close', tab)
        const expected = flags.replace('true', 'false')
        await until(
          async () => JSON.stringify(await readSetting()).includes('false'),
          'the new value',
        )
        expect(await readSetting()).toMatchObject({ value: expected })
        await tab.close()
      })

      test('asks for the settings that it may read, and lists the withheld ones', async () => {
        const tab = await browser.newPage()
        await editResponses(tab, /v1\/config/, (json) =>
          JSON.stringify({ ...(JSON.parse(json) as object), withheld: ['app.database'] }),
        )
        await tab.goto(cluster.url('n1'))
        const [request] = await Promise.all([
          tab.waitForRequest(/v1\/config/),
          tab.getByText('Cluster settings', { exact: true }).click(),
        ])
        expect(new URL(request.url()).searchParams.get('partial')).toBe('true')
        await tab.locator('table.settings').waitFor()
        expect(await tab.getByRole('rowheader', { name: 'app.database' }).count()).toBe(1)
        await tab.unrouteAll({ behavior: 'ignoreErrors' })
        await tab.close()
      })

      test('retries the ranges request after api.full', async () => {
        const tab = await browser.newPage()
        let requestCount = 0
        await tab.route(/v1\/ranges/, async (route) => {
          if (++requestCount > 1) return route.continue()
          const error = { code: 'api.full', message: 'The agent has no room.', next: 'Ask again.' }
          await route.fulfill({ status: 503, json: { error } })
        })
        await tab.goto(cluster.url('n1'))
        await tab
          .locator('svg.ring[aria-label*=" ranges"]:not([aria-label*=" 0 ranges"])')
          .waitFor()
        expect(requestCount).toBeGreaterThan(1)
        await tab.close()
      })

      test('refreshes again if an event arrives during a refresh, even if the clock jumps back', async () => {
        const tab = await browser.newPage()
        await tab.clock.install({ time: 0 })
        await tab.clock.pauseAt(60_000)
        const pendingRoutes: Route[] = []
        await tab.route(/v1\/access/, (route) => void pendingRoutes.push(route))
        // The end of the event stream triggers a refresh, as an event does.
        const stream = new Promise<Route>((resolve) => void tab.route(/v1\/events/, resolve))
        await tab.goto(cluster.url('n1'))
        await until(async () => (await tab.clock.runFor(50), pendingRoutes.length === 1))
        await tab.clock.setSystemTime(0)
        await Promise.all([
          tab.waitForEvent('requestfinished', (it) => it.url().includes('v1/events')),
          (await stream).fulfill({ body: '' }),
        ])
        await pendingRoutes[0]?.continue()
        await waitForCanStop(tab, 'yes', 5)
        await tab.clock.runFor(500)
        await until(() => pendingRoutes.length === 2)
        await tab.close()
      })

      test('reports missing responses as unknown, shows old dates in full, and tolerates a wrong browser clock', async () => {
        const silentReplica = { hostId: 'n9', name: 'n9', why: 'down', newest: false, stamp: null }
        const replicas = [{ ...silentReplica, found: false, value: null, encoding: 'utf8' }]
        const intents = [
          {
            id: 'c3',
            hostIds: [],
            what: 'drop cart',
            why: 'no',
            stateSince: '2020-03-15T12:00:00Z',
          },
        ]
        const tab = await browser.newPage()
        await tab.clock.setSystemTime(Date.now() + 3 * 86_400_000)
        await tab.route(/kv\/shop\/a$/, (route) => route.abort())
        await tab.route(/replicas/, (route) =>
          route.fulfill({ json: { keyspace: 'shop', key: 'a', replicas } }),
        )
        await tab.route(/v1\/moves/, (route) =>
          route.fulfill({ json: { ...IDLE_MOVES, epoch: 2, intents } }),
        )
        await tab.goto(cluster.url('n1'))
        const since = await tab.getByText(/^Since /).textContent()
        await tab.getByRole('searchbox', { name: 'Key' }).fill('a')
        await clickButton('Find', tab)
        await clickButton('Write a', tab)
        const hint = await tab.getByRole('dialog').locator('.free-text').textContent()
        await tab.getByRole('dialog').getByRole('button', { name: 'Write a' }).click()
        const outcome = await tab.getByRole('dialog').locator('.critical').textContent()
        const node = await tab.locator('tr.up').first().textContent()
        await tab.close()
        expect([outcome, node, hint, since]).toEqual([
          expect.stringContaining('may have been applied'),
          expect.stringMatching(/for \d+ (s|min)/),
          expect.stringMatching(/^No replica responded/),
          expect.stringMatching(/^Since 2020-03-1/),
        ])
      })

      test('does not stop a different agent that now has the same address', async () => {
        const tab = await openPage(cluster.url('n1'))
        await clickButton('n1', tab)
        await clickButton('Stop n1 for a restart', tab)
        await tab.locator('input[name=confirm]').fill('n1')
        const otherAgentUrl = cluster.url('n2')
        await tab.route(/v1\/drain/, async (route) => {
          const { pathname, search } = new URL(route.request().url())
          const headers = { ...(await route.request().allHeaders()), origin: otherAgentUrl }
          const response = await route.fetch({
            url: `${otherAgentUrl}${pathname}${search}`,
            headers,
          })
          await route.fulfill({ response })
        })
        await tab.getByRole('dialog').locator('button[type=submit]').click()
        await waitForText(/another agent.* n2\./, tab)
        await tab.close()
      })

      test('updates the tab title with the state while the tab is hidden', async () => {
        const tab = await browser.newPage()
        await tab.clock.install()
        await tab.goto(cluster.url('n1'))
        const heading = assertDefined(
          await tab.getByRole('heading', { level: 1 }).textContent(),
          'a heading',
        )
        await until(async () => (await tab.title()).startsWith(heading), 'the state in the tab')
        // Simulates a background tab.
        await tab.evaluate(`Object.defineProperty(document, 'hidden', { value: true })
      document.dispatchEvent(new Event('visibilitychange'))`)
        await tab.route(/v1\//, (route) => route.abort())
        await tab.clock.runFor(31_000)
        const isSilent = async () => (await tab.title()).startsWith('n1 has not responded since')
        await until(isSilent, 'the silence of the agent in the tab')
        await tab.close()
      })

      test('the timeline stays at the selected time when the ring changes', async () => {
        const tab = await browser.newPage()
        const streams: Route[] = []
        await tab.route(/v1\/events/, (route) => void streams.push(route))
        const sendEvent = async (number: number, event: object): Promise<void> => {
          await until(() => streams.length === number)
          const id = `1-${number}`
          const data = JSON.stringify({ id, time: new Date().toISOString(), agent: 'n1', ...event })
          await streams.at(-1)?.fulfill({ body: `id: ${id}\ndata: ${data}\n\n` })
        }
        await tab.goto(cluster.url('n1'))
        await sendEvent(1, { event: 'agent.ready' })
        await tab.getByRole('slider').press('Home')
        await sendEvent(2, { event: 'ring.changed', epoch: 2 })
        await waitForText(/Showing the ring at [\d:]+, epoch 1\./, tab)
        await tab.close()
      })

      test('the timeline shows the error if the agent has trimmed that history', async () => {
        const tab = await browser.newPage()
        await tab.route(/v1\/ranges.*epoch=/, async (route) => {
          const error = {
            code: 'history.trimmed',
            message: 'It has no such record.',
            next: 'Later.',
          }
          await route.fulfill({ status: 410, json: { error } })
        })
        await tab.goto(cluster.url('n1'))
        await tab.getByRole('slider').focus()
        await until(async () => {
          await tab.keyboard.press('ArrowLeft')
          return (await tab.getByText('It has no such record. Later.').count()) === 1
        })
        await tab.close()
      })

      test.each([
        ['on a phone', PHONE],
        ['in dark mode', { colorScheme: 'dark' as const }],
      ])(
        'has no accessibility violations and no horizontal overflow %s',
        async (_, contextOptions) => {
          const tab = await openPage(cluster.url('n2'), contextOptions)
          await clickButton('n1', tab)
          await waitForText('n1 has been up since n2 first saw it.', tab)
          await tab.evaluate(axe)
          const violations = await tab.evaluate(`axe.run().then(({ violations }) =>
      violations.map(({ id, nodes }) => id + ': ' + nodes.map(({ html }) => html.slice(0, 120)).join()))`)
          expect(violations).toEqual([])
          expect(await tab.evaluate('document.documentElement.scrollWidth - innerWidth')).toBe(0)
          await tab.close()
        },
      )

      /** Opens a tab, which records the changes that it submits instead of sending them. */
      async function openGuardedPage() {
        const tab = await openPage(cluster.url('n1'))
        const submitted: string[] = []
        await tab.route(/v1\/changes$/, async (route) => {
          const body = route.request().postData() ?? ''
          if (!body.includes('"dry":true')) {
            submitted.push(body)
            return route.fulfill({ status: 202, json: {} })
          }
          return route.continue()
        })
        return { tab, submitted, dialog: tab.getByRole('dialog') }
      }

      test('takes no change from Enter alone, however often it is pressed', async () => {
        const { tab, submitted, dialog } = await openGuardedPage()
        await clickButton('n4', tab)
        for (const name of ['Decommission n4', 'Alter shop']) {
          await tab.getByRole('button', { name }).press('Enter')
          if (name === 'Alter shop') await dialog.getByLabel('Replication factor').fill('dc1=2')
          await dialog.waitFor()
          await tab.keyboard.press('Enter')
          await dialog.getByRole('button', { name }).waitFor()
          for (let i = 0; i < 3; i++) await tab.keyboard.press('Enter')
          await clickButton('Close', tab)
          await dialog.waitFor({ state: 'detached' })
        }
        await tab.close()
        expect(submitted).toEqual([])
      })

      test('previews a drop again if the keyspace was created anew, and only then submits it', async () => {
        const keyspace = async (...args: string[]) =>
          expect(
            (await cluster.runInProcess('keyspace', ...args, '--wait', '--api', 'n1')).code,
          ).toBe(0)
        await keyspace('create', 'stock', '--replication', 'dc1=3')
        const tab = await openPage(cluster.url('n1'), { viewport: { width: 390, height: 720 } })
        const dialog = tab.getByRole('dialog')
        const submit = async (): Promise<unknown> => {
          const response = tab.waitForResponse(/v1\/changes$/)
          await dialog.getByRole('button', { name: 'Drop stock' }).click()
          return (await response).json()
        }
        try {
          await clickButton('Drop stock', tab)
          await dialog.getByLabel('To confirm').fill('stock')
          await keyspace('drop', 'stock')
          await keyspace('create', 'stock', '--replication', 'dc1=3')
          expect(await submit()).toMatchObject({ error: { code: 'change.outdated' } })
          await dialog.getByRole('status').locator('.critical').waitFor()
          expect(await tab.evaluate("document.activeElement.closest('dialog') !== null")).toBe(true)
          expect(await dialog.getByLabel('To confirm').inputValue()).toBe('')
          expect(await dialog.getByRole('button', { name: 'Drop stock' }).isDisabled()).toBe(true)
          await dialog.getByRole('listitem').filter({ hasText: 'stock' }).nth(1).waitFor()
          expect((await dialog.locator('.outdated-preview').boundingBox())?.y).toBeGreaterThan(0)
          await dialog.getByLabel('To confirm').fill('stock')
          expect(await submit()).toMatchObject({ accepted: true, unreached: [] })
        } finally {
          await tab.close()
          await keyspace('drop', 'stock', '--if-needed')
        }
      })

      test('needs a confirmation after any refused preview, and shows a pending submission', async () => {
        const tab = await openPage(cluster.url('n1'))
        const dialog = tab.getByRole('dialog')
        const submissions: Route[] = []
        await tab.route(/v1\/changes$/, (route) =>
          route.request().postData()?.includes('"dry":true')
            ? route.continue()
            : void submissions.push(route),
        )
        await clickButton('Alter shop', tab)
        await dialog.getByLabel('Replication factor').fill('dc1=2')
        await clickButton('Preview', tab)
        await dialog.getByRole('button', { name: 'Alter shop' }).click()
        await until(() => submissions.length === 1)
        const button = dialog.locator('[type=submit]')
        expect(await button.isDisabled()).toBe(true)
        const error = { code: 'change.outdated', message: 'n3 went down', next: '' }
        await submissions[0]?.fulfill({ status: 409, json: { error } })
        await dialog.getByRole('checkbox').waitFor()
        await waitForText(error.message, tab)
        expect(await button.isDisabled()).toBe(true)
        await dialog.getByRole('checkbox').check()
        await button.click()
        await until(() => submissions.length === 2)
        await tab.close()
      })

      test('asks for the incidents only when the user does', async () => {
        const tab = await browser.newPage()
        tab.setDefaultTimeout(TEST_TIMEOUT_MS)
        let surveys = 0
        tab.on('request', (request) => (surveys += Number(request.url().includes('/v1/history'))))
        const waitForPoll = () => tab.waitForResponse(/v1\/status/)
        await tab.goto(cluster.url('n1'))
        await tab.getByRole('slider').press('Home')
        expect(surveys).toBe(0)
        await tab.getByText('Timeline of incidents').click()
        await tab.locator('.sentences button').first().waitFor()
        await tab.getByRole('slider').press('End')
        await waitForPoll()
        expect(surveys).toBe(1)
        const [all] = await Promise.all([
          tab.waitForResponse(/v1\/history/),
          tab.getByRole('combobox', { name: 'Show' }).selectOption('Infinity'),
        ])
        expect(all.status()).toBe(200)
        await tab.locator('.incidents .gaps').waitFor()
        await tab.close()
      })

      test.each([
        ['a desktop', {}],
        ['a phone', PHONE],
      ])('a stale page on %s leads to the other agents', async (_, contextOptions) => {
        const tab = await openPage(cluster.url('n1'), contextOptions)
        await waitForCanStop(tab, 'yes', 5)
        await tab.route(`${cluster.url('n1')}/v1/**`, (route) => route.abort())
        await waitForCanStop(tab, 'unknown', 5)
        expect(await tab.locator('tr.up').first().innerText()).not.toMatch(/\d+ (s|min)/)
        await tab.getByText('Other agents').click()
        const link = tab.getByRole('banner').getByRole('link', { name: 'n3' })
        const { x = 0, y = 0 } = (await link.boundingBox()) ?? {}
        expect(await tab.evaluate(`document.elementFromPoint(${x + 4}, ${y + 4}).tagName`)).toBe(
          'A',
        )
        await link.click()
        await tab.waitForURL(`${cluster.url('n3')}/`)
        await tab.close()
      })

      test('shows the row of any key, and no key makes a phone scroll sideways', async () => {
        const put = ['.', '..', 'k'.repeat(300)].map((key, i) => [key, `value${i}`] as const)
        const batch = (body: object) =>
          fetch(`${cluster.url('n1')}/v1/kv/shop`, { method: 'POST', body: JSON.stringify(body) })
        expect((await batch({ put })).status).toBe(200)
        const tab = await openPage(cluster.url('n1'), PHONE)
        for (const [key, value] of put) {
          await tab.getByRole('searchbox', { name: 'Key' }).fill(key)
          await clickButton('Find', tab)
          await tab.locator('.row', { hasText: value }).waitFor()
          expect(await tab.evaluate('document.documentElement.scrollWidth - innerWidth')).toBe(0)
        }
        await tab.close()
        await batch({ delete: put.map(([key]) => key) })
      })

      test('calls no node safe to stop while its agent does not respond, and reports a failed lookup', async () => {
        const tab = await openPage(cluster.url('n1'))
        await waitForCanStop(tab, 'yes', 5)
        await tab.route('**/v1/**', (route) => route.abort())
        await waitForCanStop(tab, 'unknown', 5)
        await tab.getByRole('searchbox', { name: 'Key' }).fill('a')
        await clickButton('Find', tab)
        await tab.locator('.key output', { hasText: /\w/ }).waitFor()
        await tab.getByRole('heading', { name: 'Keyspaces' }).scrollIntoViewIfNeeded()
        const banner = await tab.getByRole('region', { name: 'State' }).boundingBox()
        expect(banner?.y).toBeGreaterThanOrEqual(0)
        await tab.unrouteAll()
        await waitForCanStop(tab, 'yes', 5)
        await tab.close()
      })

      test('shows no remaining time for a movement that waits for a node', async () => {
        const tab = await browser.newPage()
        const stream = {
          node: 'n2',
          ranges: 2,
          rangesDone: 1,
          fraction: 0.5,
          bytes: 9,
          bytesLeft: 9,
        }
        const copies = [{ ...stream, secondsLeft: 9, waitsFor: [] }]
        const move = {
          id: 'a1',
          kind: 'leave',
          what: 'leave n5',
          hostIds: [],
          stage: 'prepare',
          since: 3,
          share: 0.1,
        }
        const moves = [{ ...move, copies, waitsFor: 'waits for n4', next: 'Start n4.' }]
        await tab.route(/v1\/moves/, (route) =>
          route.fulfill({ json: { ...IDLE_MOVES, epoch: 2, moves } }),
        )
        await tab.goto(cluster.url('n1'))
        const text = await tab.locator('.moves').innerText()
        await tab.close()
        expect(text).toContain('waits for n4')
        expect(text).not.toMatch(/remaining|left/)
      })

      const editResponses = (tab: Page, url: RegExp, edit: (json: string) => string) =>
        tab.route(url, async (route) => {
          const response = await route.fetch()
          await route.fulfill({ response, body: edit(await response.text()) })
        })

      /** Gives each node of a status the same long rate, whether or not it has served requests. */
      const withRequestRate = (json: string): string =>
        json
          .replaceAll('"load"', '"requestRate":0,"load"')
          .replaceAll(/"requestRate": ?\d+/g, '"requestRate":12345')

      test('keeps a lookup in its keyspace when another one sorts first', async () => {
        const tab = await openPage(cluster.url('n1'))
        await tab.getByRole('searchbox', { name: 'Key' }).fill('a')
        await clickButton('Find', tab)
        await editResponses(tab, /v1\/cluster/, (json) =>
          json.replace(
            /"keyspaces": ?\[([^]*?"shop"[^]*?\})\s*\]/,
            (_, shop: string) => `"keyspaces":[${shop.replace('"shop"', '"cart"')},${shop}]`,
          ),
        )
        await tab.getByRole('option', { name: 'cart' }).waitFor({ state: 'attached' })
        expect(await tab.locator('.key select').inputValue()).toBe('shop')
        await tab.unrouteAll({ behavior: 'ignoreErrors' })
        await tab.close()
      })

      test('marks a stalled node, and shows its round trip also in the details on a phone', async () => {
        const tab = await browser.newPage()
        await editResponses(tab, /v1\/status/, (json) =>
          json.replaceAll(/"rtt": ?[\d.]+/g, '"rtt":112.4,"stalled":true'),
        )
        await tab.goto(cluster.url('n1'))
        await tab.getByRole('row', { name: /^n2 up.* stalled .*112 ms/ }).waitFor()
        expect(await tab.getByRole('row', { name: /^n1 .*stalled/ }).count()).toBe(0)
        await tab.setViewportSize({ width: 390, height: 800 })
        await clickButton('n2', tab)
        await tab
          .locator('.detail')
          .getByText(/112 ms.*stalled/)
          .waitFor()
        await tab.unrouteAll({ behavior: 'ignoreErrors' })
        await tab.close()
      })

      test('cuts off neither the nodes nor the settings at any width', async () => {
        const tab = await browser.newPage()
        await editResponses(tab, /v1\/status/, (json) =>
          withRequestRate(json)
            .replaceAll(/"rtt": ?[\d.]+/g, '"rtt":112,"stalled":true')
            .replaceAll('"n3"', '"ip-172-31-20-154.eu-west-1.compute.internal"'),
        )
        await tab.goto(cluster.url('n1'))
        await tab.getByRole('columnheader', { name: 'Req/s' }).waitFor()
        await clickButton('n2', tab)
        await tab.getByText('Cluster settings', { exact: true }).click()
        await tab.locator('table.settings').waitFor()
        for (const width of [390, 700, 960, 1024, 1130, 1200, 1280]) {
          await tab.setViewportSize({ width, height: 800 })
          const hidden =
            await tab.evaluate(`[...document.querySelectorAll('table:has(.owns), table.settings')]
            .map(({ parentElement: box }) => box.scrollWidth - box.clientWidth)`)
          expect({ width, hidden }).toEqual({ width, hidden: [0, 0] })
          if (width < 1130) continue
          const omitted = await tab.locator('table:has(.owns) thead th:not(:visible)').count()
          expect({ width, omitted }).toEqual({ width, omitted: 0 })
        }
        await tab.unrouteAll({ behavior: 'ignoreErrors' })
        await tab.close()
      })

      test("has the nodes on the first screen, and a node's hidden columns in its details", async () => {
        const tab = await browser.newPage()
        await editResponses(tab, /v1\/status/, (json) =>
          withRequestRate(json)
            .replaceAll(/"load": ?\w+/g, '"load":7340032')
            .replaceAll(/"rtt": ?[\d.]+/g, '"rtt":42'),
        )
        await tab.goto(cluster.url('n1'))
        await tab.locator('.ring .node').first().waitFor()
        for (const width of [390, 700, 1024, 1280]) {
          await tab.setViewportSize({ width, height: 800 })
          const box = await tab.locator('tr.up').nth(2).boundingBox()
          expect({ width, isInView: (box?.y ?? NaN) < 760 }).toEqual({ width, isInView: true })
        }
        await tab.setViewportSize(PHONE.viewport)
        await clickButton('n2', tab)
        const cells = await tab.locator('tr.up.chosen td:not(:visible)').allTextContents()
        // The cell of the address has the round trip in parentheses.
        const hidden = cells.flatMap((text) => text.split(/ \(|\)$/))
        expect(hidden).toEqual(expect.arrayContaining(['12345', expect.stringMatching(/^7/)]))
        const details = await tab.locator('.detail').innerText()
        expect(hidden.filter((text) => !details.includes(text))).toEqual([])
        await tab.unrouteAll({ behavior: 'ignoreErrors' })
        await tab.close()
      })

      test("on a phone, the table of nodes fits with a cloud host's default name", async () => {
        const tab = await openPage(cluster.url('n1'), PHONE)
        const name = tab.getByRole('button', { name: 'n2', exact: true }).first()
        await name.evaluate((button: { textContent: string }) => {
          button.textContent = 'ip-172-31-20-154'
        })
        const hidden = await tab.evaluate(`{
          const { scrollWidth, clientWidth } = document.querySelector('table:has(.owns)').parentElement
          scrollWidth - clientWidth
        }`)
        expect(hidden).toBe(0)
        await tab.close()
      })
    })

    /** Writes a row. The page must show the version on each replica. */
    async function expectRowWrite(): Promise<void> {
      await page.getByRole('searchbox', { name: 'Key' }).fill('user:17')
      await clickButton('Find')
      const findVersionRow = (pattern: RegExp) => page.getByRole('row', { name: pattern })
      await findVersionRow(/^n\d, n\d, n\d \D+$/).waitFor()
      await clickButton('Write user:17')
      const dialog = page.getByRole('dialog')
      await dialog.getByLabel('Value').fill('Ada')
      await dialog.getByText('murmur kv put shop user:17 Ada').waitFor()
      const put = deferred<Route>()
      await page.route(/kv\/shop\/user%3A17$/, (route) => put.resolve(route), { times: 1 })
      await dialog.getByRole('button', { name: 'Write user:17' }).click()
      // A keystroke while the write is in flight must not discard the response.
      await dialog.getByLabel('Value').press('m')
      await (await put.promise).continue()
      await waitForText('Row written.')
      await clickButton('Close')
      await findVersionRow(/^n\d, n\d, n\d .*, written [\d:]+ Ada$/).waitFor()
      // Writes by other clients appear too.
      await fetch(`${cluster.url('n2')}/v1/kv/shop/user:17`, { method: 'PUT', body: 'Grace' })
      await page.evaluate("document.dispatchEvent(new Event('visibilitychange'))")
      await findVersionRow(/ Grace$/).waitFor()
    }

    /** The page must submit a change only once, and only after its preview was shown. */
    async function expectSingleSubmit(): Promise<void> {
      const writeRequests: string[] = []
      const recordWrites = async (route: Route): Promise<void> => {
        const request = route.request()
        if (request.method() !== 'GET')
          writeRequests.push(`${request.method()} ${request.postData() ?? ''}`)
        // Keeps the request in flight long enough for a second key press.
        if (request.method() === 'DELETE') await sleep(500)
        await route.continue()
      }
      await page.route('**/v1/**', recordWrites)
      await clickButton('Create a keyspace')
      const dialog = page.getByRole('dialog')
      await dialog.getByRole('textbox', { name: 'Name' }).fill('unwanted')
      // The preview arrives before the second click.
      await dialog.getByRole('button', { name: 'Preview' }).dblclick({ delay: 200 })
      await dialog.getByRole('button', { name: 'Create a keyspace' }).waitFor()
      // On a busy page, a keystroke and Enter can arrive with no render between them.
      await page.evaluate(`(async () => {
      const field = document.querySelector('dialog [name=name]')
      field.value = 'unseen'
      field.dispatchEvent(new Event('input'))
      for (let i = 0; i < 20; i++) await null
      field.form.requestSubmit()
    })()`)
      await dialog.getByRole('status').getByText('unseen').waitFor()
      await clickButton('Close')
      expect(writeRequests.length).toBeGreaterThan(0)
      expect(writeRequests.filter((body) => !body.includes('"dry":true'))).toEqual([])

      writeRequests.length = 0
      await clickButton('Delete user:17')
      await dialog.getByLabel('To confirm').fill('user:17')
      await page.keyboard.press('Enter')
      await page.keyboard.press('Enter')
      await dialog.getByText('Row deleted.').waitFor()
      await clickButton('Close')
      expect(writeRequests).toEqual(['DELETE '])
      await page.unroute('**/v1/**', recordWrites)
    }

    /** Kills and restarts n3. The page must show which nodes are unsafe to stop, then the cause. */
    async function expectOutageReport(): Promise<void> {
      const key = await findKeyReplicatedOn('n3')
      await page.getByRole('searchbox', { name: 'Key' }).fill(key)
      await clickButton('Find')
      await cluster.runInProcess('local', 'kill', 'n3')
      await page.getByRole('heading', { name: 'n3 is down.' }).waitFor()
      await waitForText(new RegExp(`^Replicas of ${key}: .*n3 \\(down\\)`))
      await waitForFigure('Under-replicated ranges', /^[1-9]\d* of 80$/)
      await waitForFigure('Unavailable ranges', /^0 of 80$/)
      // The banner shows the impact and the harmless step. Destructive steps stay collapsed.
      const banner = page.getByRole('region', { name: 'State' })
      expect(await banner.locator('.impact').textContent()).toContain('QUORUM')
      expect(await banner.locator('.action').textContent()).toContain('n3')
      expect(await banner.innerText()).not.toMatch(/--replace|murmur remove/)
      await banner.getByText(/^Cause: .*process/).waitFor()
      await banner.locator('summary').click()
      await banner.locator('code', { hasText: '--replace n3' }).waitFor()
      await banner.locator('code', { hasText: 'murmur remove n3' }).waitFor()
      const phone = await openPage(cluster.url('n1'), PHONE)
      const nodes = await phone.getByRole('heading', { name: 'Nodes' }).boundingBox()
      expect(nodes?.y).toBeLessThan(PHONE.viewport.height / 2)
      await phone.close()
      const removal = page.getByRole('button', { name: /^Remove/ })
      expect(await removal.count()).toBe(0)
      await clickButton('n3')
      // Every range still has a quorum, so the node's detail view offers removal.
      await removal.waitFor()
      await clickButton('n3')
      await waitForCanStop(page, 'no', 4)
      await cluster.murmur('local', 'restart', 'n3')
      await waitForCanStop(page, 'yes', 5)
      await waitForText(new RegExp(`^Replicas of ${key}: n\\d, n\\d, n\\d\\.$`))
      await clickButton('n3')
      await waitForText(/^n3 was unavailable from [\d:]+ to [\d:]+, for .*: .*process/)
      await clickButton('n3')
    }

    /** The page must show the holder of a lock, and update when the holder changes. */
    async function expectLockHolder(): Promise<void> {
      const row = (holder: string) =>
        page.getByRole('row', { name: new RegExp(`^report ${holder} `) })
      const first = cluster.start('lock', 'report', '--api', 'n1', 'sleep', '600')
      await row('n1').waitFor()
      // Simulates unresponsive lock voters: the page polls every second, and /v1/locks takes longer
      // than that.
      const unsettled = async (route: Route): Promise<void> => {
        const response = await route.fetch()
        const json: unknown = await response.json()
        await route.fulfill({ response, json: Object.assign({}, json, { settled: false }) })
      }
      const slow = (route: Route): Promise<void> => sleep(1500).then(() => route.continue())
      await page.route('**/v1/status*', unsettled)
      await page.route('**/v1/locks', slow)
      const second = cluster.start('lock', 'report', '--api', 'n2', 'sleep', '600')
      first.kill()
      await row('n2').waitFor()
      second.kill()
      await page.unrouteAll({ behavior: 'ignoreErrors' })
    }

    /** Decommissions n5. The page must show when that is complete. */
    async function expectDecommission(): Promise<void> {
      const setThroughput = async (limit: string): Promise<void> => {
        const set = ['set', 'streamThroughput', limit, '--node', 'n5', '--api', 'n1']
        expect(await cluster.runInProcess('config', ...set)).toMatchObject({ code: 0, err: '' })
      }
      // Without rows and a low limit, the movement could end between two refreshes of the page.
      for (let row = 0; row < 100; row++)
        await fetch(`${cluster.url('n1')}/v1/kv/shop/${row}`, {
          method: 'PUT',
          body: 'x'.repeat(200_000),
        })
      await setThroughput('1')
      const ownPage = await openPage(cluster.url('n5'))
      await clickButton('n5')
      await clickButton('Decommission n5')
      const dialog = page.getByRole('dialog')
      await dialog.getByText('murmur decommission n5').waitFor()
      await dialog.getByRole('cell', { name: 'shop' }).first().waitFor()
      await dialog.getByLabel('To confirm').fill('n5')
      await dialog.getByRole('button', { name: 'Decommission n5' }).click()
      await waitForText(/remaining/)
      await setThroughput('32')
      await clickButton('Close')
      await page.getByRole('button', { name: 'n5', exact: true }).waitFor({ state: 'detached' })
      const steps = page.locator('.change-steps', { hasText: 'n5' }).getByRole('listitem')
      await steps
        .nth(3)
        .getByText(/epoch \d+/)
        .waitFor()
      // All five had a bar before the change, and the four that remain have one after it.
      const change = page.locator('.ownership-change')
      await change.getByRole('row', { name: /^n5 [\d.]+ % .* 0\.0 %$/ }).waitFor()
      expect(await change.getByRole('img').count()).toBe(9)
      // They stay in view on a phone, even beside a long name.
      const desktop = page.viewportSize() ?? PHONE.viewport
      await page.setViewportSize(PHONE.viewport)
      const hiddenWidth = await page.evaluate(`{
        const table = document.querySelector('.ownership-change .table')
        const name = table.querySelector('tbody th').appendChild(new Text('n'.repeat(34)))
        const { scrollWidth, clientWidth } = table
        name.remove()
        scrollWidth - clientWidth
      }`)
      expect(hiddenWidth).toBe(0)
      await page.setViewportSize(desktop)
      // They do not push the table of nodes down.
      const boxes = await Promise.all(
        [page.locator('#nodes-title'), change].map((each) => each.boundingBox()),
      )
      expect(boxes[0]?.y).toBeLessThan(boxes[1]?.y ?? 0)
      await ownPage.getByRole('heading', { name: 'n5 has left the cluster.' }).waitFor()
      await ownPage.close()
      // Its selection has ended.
      expect(await page.locator('.ring .dimmed').count()).toBe(0)
      // A node that has left is not drawn, and so is not in the legend.
      await waitForFigure('Nodes up', /^4 of 4$/)
      expect(await page.locator('.legend .node.down').count()).toBe(0)
    }

    /** The timeline must go back to when n3 was down and n5 was still a member. */
    async function expectTimeline(): Promise<void> {
      const picture = page.getByRole('img', { name: /^Ring of 5 nodes .* n3 down/ })
      await page.getByRole('slider').focus()
      await until(async () => {
        await page.keyboard.press('ArrowLeft')
        // Each key press goes one step back. Wait for that ring to load before the next press.
        await page.locator('[aria-busy=false] > [role=img]').waitFor()
        return (await picture.count()) === 1
      })
      await waitForText(/Showing the ring at [\d:]+, epoch \d+\./)
      // A lookup shows the replicas of that time.
      await page.getByRole('searchbox', { name: 'Key' }).fill('then')
      await Promise.all([page.waitForRequest(/endpoints.*epoch=/), clickButton('Find')])
      await page.getByRole('slider').press('End')
      await picture.waitFor({ state: 'detached' })
    }

    /** Kills all agents. The page must link to the others, and show that its own is cut off or dead. */
    async function expectLossOfAgent(): Promise<void> {
      await page.getByText('Other agents').click()
      const others = page.getByRole('banner').getByRole('link')
      expect(await others.allTextContents()).toEqual(['n2', 'n3', 'n4'])
      for (const name of ['n2', 'n3', 'n4']) await cluster.runInProcess('local', 'kill', name)
      await waitForFigure('Unavailable ranges', /^[1-9]\d* of \d+$/)
      await waitForCanStop(page, 'no', 1)
      // The completed decommission makes room for the table of nodes.
      expect(await page.locator('.change-steps').getAttribute('open')).toBeNull()
      await clickButton('n3')
      await waitForText(/^n3 has been unavailable since/)
      expect(await page.getByRole('button', { name: /^Remove/ }).count()).toBe(0)
      await cluster.runInProcess('local', 'kill', 'n1')
      await page.getByRole('heading', { name: /^n1 has not responded since/ }).waitFor()
    }

    describe('of a changing cluster', () => {
      beforeAll(startCluster)
      afterAll(stopCluster)

      test('follows writes, an outage, locks, a decommission and the loss of its agent', async () => {
        await expectRowWrite()
        await expectSingleSubmit()
        await expectOutageReport()
        await expectLockHolder()
        await expectDecommission()
        await expectTimeline()
        await expectLossOfAgent()
      })
    })

    test('shows the ownership that status reports, a moving range, and the replicas of a node and of a key', async () => {
      const logs = {
        kind: 'create',
        name: 'logs',
        replication: networkTopologyStrategy({ dc1: 1 }),
      } as const
      const stable = applyChanges(withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4', 'n5')), [logs])
      const joining = applyChanges(stable, [{ kind: 'join', who: createJoiningNode('n6') }])
      const sources = createRingSources(joining)
      const api = await openApi(
        { host: '127.0.0.1', port: 0 },
        Promise.resolve(withFeatures(sources)),
      )
      const tab = await openPage(`http://${api.address}/`, PHONE)
      await tab.locator('.ring .received').waitFor({ state: 'attached' })
      const { nodes } = createClusterStatus(sources.view(), undefined, sources.ring())
      const shares = await tab.locator('[aria-labelledby=nodes-title] td .share').allTextContents()
      expect(shares.map(parseFloat)).toEqual(
        nodes.map(({ ownership }) => Number(((ownership ?? NaN) * 100).toFixed(1))),
      )
      // The joining node has no fair share yet. Each other bar ends at its ratio to the line.
      const bars = await tab.locator('[aria-labelledby=nodes-title] td .share-bar').all()
      expect(bars).toHaveLength(5)
      for (const [i, bar] of bars.entries()) {
        const read = async (selector: string, name: string): Promise<number> =>
          parseFloat((await bar.locator(selector).getAttribute(name)) ?? '')
        const fair = await read('.fair', 'x1')
        const isAbove = (await bar.locator('.missing').count()) === 0
        const end =
          (await read('.owned', 'width')) + (isAbove ? await read('.surplus, .excess', 'width') : 0)
        expect(end / fair).toBeCloseTo((nodes[i]?.ownership ?? NaN) / 0.6, 2)
        expect((await read('.threshold', 'x1')) / fair).toBeCloseTo(1.1, 2)
      }

      const lit = tab.locator('.ring .node.lit text')
      await tab.locator('.ring .node', { hasText: 'n2' }).click()
      await tab.locator('.ring .ranges.selected').waitFor()
      expect(await lit.allTextContents()).toEqual(['n2'])
      await clickButton('n2', tab)

      await tab
        .getByRole('region', { name: 'Ring', exact: true })
        .getByRole('combobox')
        .selectOption('shop')
      await tab.getByRole('searchbox', { name: 'Key' }).fill('user:17')
      await clickButton('Find', tab)
      await lit.nth(2).waitFor()
      const replicas = getPlacement(
        getTokenRing(stable.record),
        networkTopologyStrategy({ dc1: 3 }),
      ).replicasOf(tokenOf('user:17'))
      expect((await lit.allTextContents()).map(hostIdFor)).toEqual(
        replicas.map(({ id }) => id).sort(),
      )
      await tab.close()
      await api.close()
    })

    test('groups 300 nodes by rack and lists those that are down by name', async () => {
      const ring = createLargeRingSources(300, ['n7', 'n44'])
      const api = await openApi({ host: '127.0.0.1', port: 0 }, Promise.resolve(withFeatures(ring)))
      const tab = await openPage(`http://${api.address}/`, PHONE)
      await tab.getByRole('heading', { name: 'n7 and n44 are down.' }).waitFor()
      const nodes = tab.getByRole('row', { name: /^n\d+ / })
      const names = async (): Promise<string[]> =>
        (await nodes.allTextContents()).map((text) => /^n\d+/.exec(text)?.[0] ?? '')
      expect(await names()).toEqual(['n7', 'n44'])
      await tab.getByRole('searchbox', { name: 'Find nodes' }).fill('n217')
      await until(async () => (await names()).join() === 'n217')
      await clickButton('n217', tab)
      await tab.getByRole('searchbox', { name: 'Find nodes' }).fill('')
      // The URL restores the selected node.
      const reopened = await openPage(tab.url(), PHONE)
      await reopened.getByRole('button', { name: 'n217', expanded: true }).waitFor()
      await reopened.close()
      await clickButton('n217', tab)
      await clickButton('dc1 / rack1', tab)
      await nodes.nth(34).waitFor()
      expect(await tab.evaluate('document.documentElement.scrollWidth - innerWidth')).toBe(0)
      await tab.close()
      await api.close()
    })

    test('prompts for an API token and shows actions only to the operate role', async () => {
      const folder = await mkdtemp(join(tmpdir(), 'murmur-page-'))
      const reader = createGrant('ann', 'read')
      const operator = createGrant('bob', 'operate')
      const tokensFile = join(folder, 'tokens')
      await writeFile(tokensFile, `${reader.line}\n${operator.line}\n`)
      const settings = {
        name: 'a',
        bind: '127.0.0.1:0',
        api: '127.0.0.1:0',
        dataDir: folder,
        expect: 1,
      }
      const agent = await runAgent(configurationOf({ ...settings, tokensFile }), { log: silentLog })
      const tab = await openPage(`http://${agent.api}/`)
      const signIn = async (token: string): Promise<void> => {
        await tab.getByLabel('Token').fill(token)
        await clickButton('Sign in', tab)
      }
      await waitForText('requires an API token.', tab)
      const signedOutPage = await browser.newPage()
      await signedOutPage.clock.install()
      await signedOutPage.goto(`http://${agent.api}/`)
      await waitForText('requires an API token.', signedOutPage)
      let requests = 0
      signedOutPage.on('request', () => requests++)
      await signedOutPage.clock.runFor(20_000)
      // The event stream may retry once if it was rejected before the page learned that it needs a
      // token.
      expect(requests).toBeLessThanOrEqual(1)
      await signedOutPage.close()
      // A token pasted from a chat may end in a zero-width space, which is invalid in a header.
      await signIn('wrong\u200b')
      await waitForText(/does not recognize/, tab)
      await signIn(reader.token)
      await waitForText(/^ann \(/, tab)
      const rebalance = tab.getByRole('button', { name: 'Rebalance the ring' })
      expect(await rebalance.count()).toBe(0)
      await clickButton('Sign out', tab)
      await until(async () => (await tab.title()).startsWith('Sign in'))
      await signIn(operator.token)
      await rebalance.waitFor()
      // This cluster has no data store, keyspaces or locks, so the page leaves them out.
      const titles = await tab.locator('h2, dt').allTextContents()
      expect(titles).toEqual(['Ring', 'Nodes up', 'Gossip traffic (a)', 'Nodes', 'Events'])
      await until(async () => !(await tab.title()).startsWith('Sign in'))
      await tab.close()
      await agent.stop('now')
      await rm(folder, { recursive: true, force: true })
    })
  },
)
