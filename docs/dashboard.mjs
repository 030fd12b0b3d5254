/**
 * Takes docs/dashboard.png and docs/dashboard-phone.png: nine nodes in three racks, one of them just
 * killed. Run `npm run build && node docs/dashboard.mjs` on an idle machine, because the pictures
 * show real latencies.
 */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { chromium } from 'playwright-core'

const root = fileURLToPath(new URL('..', import.meta.url))
const folder = mkdtempSync(join(tmpdir(), 'murmur-dashboard-'))
const BASE = 17946
/** Single requests, so that the latencies are not those of the import's batches. */
const REQUESTS = 600
const PAGE = `http://127.0.0.1:${BASE + 34}/`

/** @param {string[]} args */
function murmur(...args) {
  const env = { ...process.env, MURMUR_API: '' }
  execFileSync(process.execPath, [join(root, 'dist/murmur.js'), ...args], { cwd: folder, env })
}

const base = ['--expect', '3', '--base-port', String(BASE)]
murmur('local', 'up', '-n', '3', '--detach', ...base, '--', '--kv')
const executablePath = process.env['CHROMIUM'] ?? '/usr/bin/chromium'
const browser = await chromium.launch({ executablePath, args: ['--no-sandbox'] })
try {
  for (const rack of ['rack2', 'rack3'])
    for (let i = 0; i < 3; i++) murmur('local', 'add', '--', '--rack', rack)
  murmur('keyspace', 'create', 'shop', '--replication', 'dc1=3', '--wait', '--api', 'n1')
  const rows = Array.from({ length: 200 }, (_, i) => `user:${i},${'x'.repeat(400)}`)
  writeFileSync(join(folder, 'rows.csv'), rows.join('\n'))
  murmur('kv', 'import', 'shop', 'rows.csv', '--no-header', '--api', 'n1')
  murmur('kv', 'put', 'shop', 'user:17', 'Ada Lovelace, London', '--api', 'n1')
  for (let i = 0; i < REQUESTS; i++) {
    const url = `${PAGE}v1/kv/shop/order:${i}`
    await (await fetch(url, { method: 'PUT', body: 'x'.repeat(400) })).text()
    await (await fetch(url)).text()
  }
  murmur('local', 'kill', 'n5')
  await draw('docs/dashboard.png', 1280, 1080)
  await draw('docs/dashboard-phone.png', 390, 844)
} finally {
  await browser.close()
  murmur('local', 'down')
  rmSync(folder, { recursive: true })
}

/**
 * @param {string} path
 * @param {number} width
 * @param {number} height
 */
async function draw(path, width, height) {
  const page = await browser.newPage({ viewport: { width, height } })
  await page.goto(PAGE)
  await page.getByRole('heading', { name: 'n5 is down.' }).waitFor()
  await page.getByRole('searchbox', { name: 'Key' }).fill('user:17')
  await page.getByRole('button', { name: 'Find' }).click()
  await page.getByText('Replicas of user:17').waitFor()
  // Traffic rates need a second sample.
  await page.waitForTimeout(6000)
  // A phone shows the ring below the nodes.
  await page.evaluate(
    width < 600 ? "document.querySelector('.columns > .card').scrollIntoView()" : 'scrollTo(0, 0)',
  )
  await page.screenshot({ path: join(root, path) })
  await page.close()
}
