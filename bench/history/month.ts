/** Measures what a month of full files costs one agent, beside another build and at a tenth of a core. */
import { execFileSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import * as v from 'valibot'
import { at } from '../../src/base/assert.ts'
import { Random } from '../../src/base/random.ts'
import { historySchemas } from '../../src/client/api/history-schemas.ts'
import { SEGMENT_BYTES } from '../../src/features/history/agent/history-files.ts'
import { formatEntry, type RecordedEntry } from '../../src/features/history/core/entry.ts'
import { readExactCpuMillis } from '../proc.ts'
import { Processes } from '../processes.ts'

const MONTH_MS = 30 * 86_400_000
const REQUESTS = 7
/** The agent runs for the first of these, and is stopped for the second. */
const THROTTLE_MS = [20, 180] as const
const PEERS = Array.from({ length: 30 }, (_, i) => ({ hostId: randomUUID(), name: `n${i + 2}` }))

type Fields = Partial<RecordedEntry> & Pick<RecordedEntry, 'time' | 'event'>

function drawOutage(time: number, random: Random): Fields[] {
  const peer = random.pick(PEERS)
  return [
    { time, event: 'member.down', detail: 'silence', ...peer },
    { time: time + random.between(1000, 20_000), event: 'member.up', ...peer },
  ]
}

/** The topics that a slow host fills, each with the entries of one occurrence. */
const OCCURRENCES: Readonly<Record<string, (time: number, random: Random) => Fields[]>> = {
  members: drawOutage,
  flapping: drawOutage,
  stalls: (time, random) => [{ time, event: 'node.stalled', millis: random.between(250, 3000) }],
  suspicions: (time, random) => [
    { time, event: 'member.refuted', millis: random.between(10, 1400), ...random.pick(PEERS) },
  ],
  findings: (time) => [
    { time, event: 'finding.started', detail: 'node.stalled' },
    { time: time + 60_000, event: 'finding.ended', detail: 'node.stalled' },
  ],
}

function writeMonth(directory: string, now: number): void {
  const [hostId = ''] = readFileSync(join(directory, 'owner'), 'utf8').split(' ')
  writeFileSync(join(directory, 'owner'), `${hostId} ${now - MONTH_MS}\n`)
  const random = Random.from(1)
  const defaults = { hostId, name: 'n1', detail: '', millis: 0, mentions: [] }
  for (const [topic, draw] of Object.entries(OCCURRENCES)) {
    const format = (time: number): string =>
      draw(time, random).reduce((text, it) => text + formatEntry({ ...defaults, ...it }), '')
    const count = Math.floor(SEGMENT_BYTES / format(now).length)
    for (const [half, name] of [`${topic}.old`, topic].entries()) {
      const getTime = (i: number): number => now - MONTH_MS * (1 - (half + i / count) / 2)
      const times = Array.from({ length: count }, (_, i) => getTime(i) + random.between(0, 60_000))
      writeFileSync(join(directory, name), times.map(format).join(''))
    }
  }
}

async function start(name: string, cli: string, host: string) {
  const api = `${host}:7001`
  const flags = ['--name', 'n1', '--cluster', name, '--data-dir', name, '--encryption', 'off']
  processes.start(name, [
    process.execPath,
    cli,
    'agent',
    ...flags,
    '--bind',
    `${host}:7000`,
    '--api',
    api,
  ])
  while (!existsSync(join(name, 'history/runs'))) {
    if (processes.hasExited(name)) throw new Error(processes.describeExit(name))
    await sleep(100)
  }
  writeMonth(join(name, 'history'), Date.now())
  return { name, api, pid: processes.getPid(name), cpuMs: new Array<number>() }
}

type Agent = Awaited<ReturnType<typeof start>>

async function ask({ api, pid }: Agent) {
  const before = readExactCpuMillis(pid)
  const startedAt = performance.now()
  const since = new Date(Date.now() - MONTH_MS).toISOString()
  const body: unknown = await (await fetch(`http://${api}/v1/history?since=${since}`)).json()
  const elapsedMs = Math.round(performance.now() - startedAt)
  const cpuMs = Math.round(readExactCpuMillis(pid) - before)
  const { items, missing } = v.parse(historySchemas.history, body)
  return { cpuMs, elapsedMs, lines: items.length, unread: missing.length }
}

async function askThrottled(agent: Agent) {
  const done = new AbortController()
  const answer = ask(agent).finally(() => done.abort())
  while (!done.signal.aborted) {
    process.kill(agent.pid, 'SIGSTOP')
    await sleep(THROTTLE_MS[1])
    process.kill(agent.pid, 'SIGCONT')
    await sleep(THROTTLE_MS[0])
  }
  return answer
}

const [cli = '', baseline = ''] = process.argv.slice(2)
execFileSync('ip', ['link', 'set', 'lo', 'up'])
const processes = new Processes('.')
const agents = [await start('present', cli, '127.0.0.1')]
if (baseline !== '') agents.push(await start('baseline', baseline, '127.0.0.2'))
await sleep(2000)
for (let i = 0; i < REQUESTS; i++)
  for (const agent of agents) agent.cpuMs.push((await ask(agent)).cpuMs)
for (const agent of agents) {
  const sorted = agent.cpuMs.toSorted((a, b) => a - b)
  const cost = { firstCpuMs: at(agent.cpuMs, 0), medianCpuMs: at(sorted, (REQUESTS - 1) / 2) }
  console.log(JSON.stringify({ build: agent.name, ...cost, tenth: await askThrottled(agent) }))
}
await processes.kill()
process.exit(0)
