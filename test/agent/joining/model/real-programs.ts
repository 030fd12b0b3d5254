/** Runs a script that starts and stops applications as real processes, on a loopback of its own. */
import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { ringKeys } from '../../../../src/cluster/changes/wire/durable-ring.ts'
import { ISOLATE } from '../isolation.ts'

/** Sends `started` or the code of its refusal, then its ring, and the code with which it ends. Stops on any message. */
const INSTANCE = `
  const { runAgent } = await import(process.env.LIBRARY)
  process.on('warning', () => process.send({ warned: true }))
  const timing = { gossipPeriod: 50, probePeriod: 100 }
  const settings = { cluster: 'shop', api: 'off', ...timing, ...JSON.parse(process.argv[2]) }
  const agent = await runAgent(settings).catch(({ code, message }) => process.send({ start: code, message }, process.exit))
  if (agent?.node) {
    const report = () => process.send({ ring: agent.node.ringView().clusterId || undefined, ['size' + agent.ring().members.length]: true })
    process.send({ start: 'started', port: agent.address.split(':').at(-1) })
    agent.joinToken().then((token) => process.send({ token }), () => {})
    agent.on('ring.changed', report)
    report()
    const unsubscribe = agent.on('ring.changed', () => {
      unsubscribe()
      if (process.env.HANGS) process.kill(process.pid, 'SIGSTOP')
    })
    agent.ended.catch(({ code, message }) => process.send({ end: code, message }, process.exit))
    process.on('message', () => agent.stop('now').then(() => process.exit()))
    if (process.env.DIES_AFTER_VOTE) {
      const { globSync, readFileSync } = await import('node:fs')
      const hasVote = (file) => readFileSync(file).includes('${ringKeys.bootstrapVote}')
      while (!globSync('murmur-data/state/*.log').some(hasVote)) await new Promise(setImmediate)
      process.kill(process.pid, 'SIGKILL')
    }
  }
`

const createDriver = (steps: string): string => `
  import { fork, spawnSync } from 'node:child_process'
  import { once } from 'node:events'
  import * as fs from 'node:fs'
  import { setTimeout as sleep } from 'node:timers/promises'
  const base = process.cwd()
  const children = []
  function start(settings, { script = 'web', home = 'home', cwd = script, env } = {}) {
    for (const folder of [cwd, home]) fs.mkdirSync(folder, { recursive: true })
    const options = { cwd, env: { ...process.env, HOME: base + '/' + home, ...env }, stdio: 'ignore' }
    const child = fork(base + '/' + script + '.mjs', [JSON.stringify(settings)], options)
    const exited = once(child, 'exit')
    const seen = {}
    children.push(child)
    child.on('message', (message) => Object.assign(seen, message))
    const get = async (key) => {
      while (seen[key] === undefined) await sleep(20)
      return seen[key]
    }
    /** Resolves once it has started, has failed, or has warned that it waits. */
    const outcome = async () => {
      while (seen.start === undefined && !seen.warned) await sleep(20)
      return seen.start ?? 'waits'
    }
    return { seen, get, outcome, child, stop: () => child.send('stop') && exited }
  }
  async function storeRing(settings, options) {
    const instance = start(settings, options)
    await instance.get('ring')
    await instance.stop()
  }
  process.on('exit', () => children.forEach((child) => child.kill('SIGKILL')))
  process.on('SIGTERM', () => process.exit(1))
  console.log(JSON.stringify(await (async () => { ${steps} })()))
  process.exit()
`

/** @returns what the steps return */
export async function runSteps(steps: string, variables = {}): Promise<unknown> {
  const base = mkdtempSync(join(tmpdir(), 'murmur-facts-'))
  try {
    for (const script of ['web', 'worker']) writeFileSync(join(base, `${script}.mjs`), INSTANCE)
    writeFileSync(join(base, 'driver.mjs'), createDriver(steps))
    const builds = { LIBRARY: resolve('dist/index.js'), MURMUR: resolve('dist/murmur.js') }
    const env = { ...process.env, ...builds, ...variables, HOME: base, TMPDIR: base }
    const args = [...ISOLATE, process.execPath, 'driver.mjs']
    const options = { cwd: base, env, timeout: 100_000 }
    return JSON.parse((await promisify(execFile)('unshare', args, options)).stdout)
  } finally {
    rmSync(base, { recursive: true, maxRetries: 5 })
  }
}
