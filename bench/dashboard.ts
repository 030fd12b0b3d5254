/**
 * Measures the dashboard of a 100-node cluster: time to the first paint of the ring, and the delay
 * until an event appears on the page. All agents run in this process, and the page runs in
 * Chromium: `npm run build && node --import tsx bench/dashboard.ts [NODES]`.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { chromium, type Browser, type Page } from 'playwright-core'
import { runAgent, type Agent } from '../src/compose/agent.js'
import { configurationOf } from '../src/agent/configuration/configuration.js'
import { silentLog } from '../src/agent/events/log.js'
import { assertDefined } from '../src/base/assert.js'
import { browserPath } from '../test/harness/browser.js'
import { until } from '../test/harness/until.js'
import { formatMedianAndRange } from './statistics.js'

const PAGE_LOADS = 10
const EVENT_COUNT = 10
/** Agent starts are spaced out, because each one is gossiped to all other agents. */
const START_INTERVAL_MS = 50

/** Browser script: milliseconds from navigation until a ring with nodes is painted. */
const FIRST_PAINT_SCRIPT = `window.picture = new Promise((resolve) => {
  const look = () => document.querySelector('.ring .node')
    ? requestAnimationFrame(() => resolve(performance.now())) : setTimeout(look, 5)
  look()
})`

/** Browser script: milliseconds from a node's leave event until the event list shows it. */
const eventDelayScript = (node: string): string => `new Promise((resolve) => {
  const look = () => {
    const line = [...document.querySelectorAll('.events li')].find((each) =>
      each.textContent.includes(' ${node} has left'))
    if (line) resolve(Date.now() - Date.parse(line.querySelector('time').dateTime))
    else setTimeout(look, 5)
  }
  look()
})`

const count = Number(process.argv[2] ?? 100)
const folder = mkdtempSync(join(tmpdir(), 'murmur-bench-'))
const agents: Agent[] = []
let browser: Browser | undefined
try {
  for (let i = 0; i < count; i++) agents.push(await startAgent(i))
  const [first] = agents
  const url = `http://${assertDefined(first, 'an agent').api}/`
  await until(async () => (await fetchMemberCount(url)) === count, 'a ring of all')
  const executablePath = assertDefined(browserPath, 'a browser')
  browser = await chromium.launch({ executablePath, args: ['--no-sandbox'] })
  const page = await browser.newPage()
  console.log(
    `first picture of ${count} nodes: ${formatMedianAndRange(await measurePageLoads(page, url), 0)} ms`,
  )
  console.log(
    `an event is on the page after ${formatMedianAndRange(await measureEventDelays(page), 0)} ms`,
  )
} finally {
  await browser?.close()
  await Promise.all(agents.map((agent) => agent.stop('now')))
  rmSync(folder, { recursive: true })
}

async function startAgent(i: number): Promise<Agent> {
  const seeds = agents.slice(0, 3).map(({ address }) => address)
  const location = { name: `n${i + 1}`, rack: `rack${(i % 3) + 1}`, bind: '127.0.0.1:0', seeds }
  const api = i === 0 ? '127.0.0.1:0' : 'off'
  const options = { ...location, api, dataDir: join(folder, String(i)), expect: count }
  const agent = await runAgent(configurationOf(options), { log: silentLog })
  await sleep(START_INTERVAL_MS)
  return agent
}

/**
 * Returns 0 if the request fails: with 100 agents, this process can stall past a connection
 * timeout.
 */
async function fetchMemberCount(url: string): Promise<number> {
  const answer = await fetch(`${url}v1/cluster`).then(
    async (response) => (await response.json()) as { members: number },
    () => ({ members: 0 }),
  )
  return answer.members
}

async function measurePageLoads(page: Page, url: string): Promise<number[]> {
  const durations: number[] = []
  await page.addInitScript(FIRST_PAINT_SCRIPT)
  for (let i = 0; i < PAGE_LOADS; i++) {
    await page.goto(url)
    durations.push(Number(await page.evaluate('window.picture')))
  }
  return durations
}

async function measureEventDelays(page: Page): Promise<number[]> {
  const durations: number[] = []
  // The first agent serves the page, so keep it and one peer running.
  for (let i = 0; i < EVENT_COUNT && agents.length > 2; i++) {
    const leaver = assertDefined(agents.pop(), 'an agent')
    const shown = page.evaluate(eventDelayScript(leaver.name))
    await leaver.stop('leave')
    durations.push(Number(await shown))
  }
  return durations
}
