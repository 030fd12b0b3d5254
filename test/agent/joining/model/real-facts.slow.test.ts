/** Checks with real processes that agents observe what the model supplies. Each case has its own loopback. */
import { beforeAll, expect, test } from '@jest/globals'
import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { ringKeys } from '../../../../src/cluster/changes/wire/durable-ring.ts'
import { ensureBuilt } from '../../../harness/built.ts'
import { canIsolate, ISOLATE } from '../isolation.ts'

const testIfIsolated = canIsolate ? test : test.skip
const NOBODY = 65_534

/** Sends `started` or the code of its refusal, and then its ring. Stops on any message. */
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
    return { seen, get, child, stop: () => child.send('stop') && exited }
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

beforeAll(ensureBuilt)

testIfIsolated.each([
  {
    name: 'a reload with `new` waits, and takes the ring and the port of its predecessor',
    steps: `
      const first = start({ new: true })
      const ring = await first.get('ring')
      const command = [process.env.MURMUR, 'agent', '--new', '--api', 'off']
      const { status } = spawnSync(process.execPath, command, { cwd: 'web', timeout: 30000 })
      const second = start({ new: true })
      await Promise.race([second.get('warned'), second.get('start')])
      await first.stop()
      return [status, (await second.get('ring')) === ring, second.seen.port, fs.readdirSync('web')]`,
    expected: [2, true, '7946', ['murmur-data']],
  },
  {
    name: 'an ephemeral reload with `new` has no ring until it gets the port of its predecessor',
    steps: `
      const settings = { new: true, ephemeral: true }
      const first = start(settings)
      await first.get('ring')
      const second = start(settings)
      await Promise.race([second.get('warned'), second.get('start')])
      const before = second.seen.start ?? 'waits'
      const command = [process.env.MURMUR, 'agent', '--new', '--ephemeral', '--cluster', 'shop']
      const { status } = spawnSync(process.execPath, command, { cwd: 'web', timeout: 30000 })
      const other = start({ ...settings, cluster: 'blog' })
      await other.get('ring')
      await Promise.all([other.stop(), first.stop()])
      return [before, status, typeof (await second.get('ring')), second.seen.port]`,
    expected: ['waits', 2, 'string', '7946'],
  },
  {
    name: 'a reload with `new` waits in another directory, after a clean-up, and when ephemeral',
    steps: `
      let running = start({ new: true })
      await running.get('ring')
      const outcomes = []
      for (const [settings, cwd] of [[{}, 'next'], [{}, 'next'], [{ ephemeral: true }, 'third'], [{}, 'web']]) {
        fs.rmSync('next/murmur-data', { recursive: true, force: true })
        const next = start({ new: true, ...settings }, { cwd })
        await Promise.race([next.get('warned'), next.get('start')])
        outcomes.push(next.seen.start ?? 'waits')
        await running.stop()
        outcomes.push(await next.get('port'))
        running = next
      }
      const others = [start({ new: true, cluster: 'staging' }, { cwd: 'staging' }), start({ new: true }, { script: 'worker' })]
      for (const other of others) outcomes.push(await other.get('start'))
      return outcomes`,
    expected: [...Array.from({ length: 4 }, () => ['waits', '7946']).flat(), 'started', 'started'],
  },
  {
    name: 'parallel tests with `new` do not wait, if each has a temporary home, directory or key',
    steps: `
      const settings = { new: true, ephemeral: true }
      fs.mkdirSync('keys')
      const env = { HOME: '/dev/null' }
      const tests = [1, 2].flatMap((i) => [
        start(settings, { cwd: 'a' + i, home: 'home' + i }),
        start({ ...settings, keyring: base + '/keys/' + i }, { env: { ...env, TMPDIR: base + '/keys' } }),
        start(settings, { cwd: 'c' + i, env }),
      ])
      for (const each of tests) await Promise.race([each.get('warned'), each.get('start')])
      return tests.map(({ seen }) => seen.start ?? 'waits')`,
    expected: Array.from({ length: 6 }, () => 'started'),
  },
  {
    name: 'a reload with `new` into another directory is refused if the ring has other members',
    steps: `
      const first = start({ new: true })
      start({ join: await first.get('token') }, { script: 'worker' })
      await first.get('size2')
      const next = start({ new: true }, { cwd: 'next' })
      await Promise.race([next.get('warned'), next.get('start')])
      return [next.seen.start ?? 'waits', next.seen.message?.includes('7946')]`,
    expected: ['new.again', true],
  },
  {
    name: 'an instance with a stored ring is refused beside another ring of its script',
    steps: `
      await storeRing({ expect: 1 })
      const outcomes = []
      for (const [settings, options, named] of [
        [{}, { cwd: 'service' }, 'service/murmur-data'],
        [{ ephemeral: true }, {}, ':7946'],
        [{}, { cwd: 'theirs', home: 'other' }, ':7946'],
      ]) {
        const running = start({ expect: 1, ...settings }, options)
        await running.get('ring')
        const later = start({ expect: 1 })
        outcomes.push(await later.get('start'), later.seen.message?.includes(named))
        await running.stop()
      }
      await start({ expect: 1, cluster: 'staging' }, { cwd: 'staging' }).get('ring')
      return [...outcomes, await start({ expect: 1 }).get('start')]`,
    expected: [...Array.from({ length: 3 }, () => ['application.unclear', true]).flat(), 'started'],
  },
  {
    name: 'an instance with a stored ring waits for one that hangs before it shows its new ring',
    steps: `
      await storeRing({ expect: 1 })
      const outcomes = []
      for (const options of [{ cwd: 'service' }, { cwd: 'theirs', home: 'other' }]) {
        const hung = start({ expect: 1 }, { ...options, env: { HANGS: '1' } })
        await hung.get('ring')
        const stored = start({ expect: 1 })
        await Promise.race([stored.get('warned'), stored.get('start')])
        hung.child.kill('SIGCONT')
        outcomes.push(await stored.get('start'))
        if (stored.seen.start === 'started') break
        await hung.stop()
      }
      return outcomes`,
    expected: ['application.unclear', 'application.unclear'],
  },
  {
    name: 'an instance that crashed after its first vote is refused beside another ring of its script',
    steps: `
      await once(start({ expect: 1 }, { env: { DIES_AFTER_VOTE: '1' } }).child, 'exit')
      const other = start({ expect: 1 }, { cwd: 'service' })
      await other.get('ring')
      const beside = start({ expect: 1 })
      if ((await beside.get('start')) === 'started') return [await beside.get('ring'), other.seen.ring]
      await other.stop()
      return [beside.seen.start, typeof (await start({ expect: 1 }).get('ring'))]`,
    expected: ['application.unclear', 'string'],
  },
  {
    name: 'an instance that waits for others to bootstrap gives way to a stored ring',
    steps: `
      await storeRing({ expect: 1 })
      const outcomes = []
      for (const options of [{ cwd: 'theirs', home: 'other' }, { cwd: 'service' }]) {
        const waiting = start({ expect: 3 }, options)
        await waiting.get('start')
        const stored = start({ expect: 1 })
        outcomes.push(await stored.get('start'))
        await Promise.all([stored.stop(), waiting.stop()])
      }
      return outcomes`,
    expected: ['started', 'started'],
  },
  {
    name: 'of two stored rings that start together, exactly one runs',
    steps: `
      const outcomes = []
      for (const other of [{ cwd: 'service' }, { cwd: 'theirs', home: 'other' }]) {
        for (const options of [{}, other]) await storeRing({ expect: 1 }, options)
        const pair = [start({ expect: 1 }), start({ expect: 1 }, other)]
        outcomes.push((await Promise.all(pair.map((each) => each.get('start')))).sort())
        await pair.find(({ seen }) => seen.start === 'started')?.stop()
      }
      return outcomes`,
    expected: Array.from({ length: 2 }, () => ['application.unclear', 'started']),
  },
  {
    name: 'the instances of one ring restart together, also after their home was deleted',
    steps: `
      const pair = [start({ expect: 1 }), start({ expect: 1 })]
      await Promise.all(pair.map((each) => each.get('size2')))
      await Promise.all(pair.map((each) => each.stop()))
      const again = [start({ expect: 1 }), start({ expect: 1 })]
      const outcomes = await Promise.all(again.map((each) => each.get('start')))
      await again[0].stop()
      fs.rmSync('home/.murmur', { recursive: true })
      return [...outcomes, await start({ expect: 1 }).get('start')]`,
    expected: ['started', 'started', 'started'],
  },
  {
    name: 'an instance with a disk is refused under another home, and after its home was deleted',
    steps: `
      await start({ expect: 1 }).get('ring')
      const elsewhere = await start({ expect: 1 }, { home: 'other' }).get('start')
      fs.rmSync('home/.murmur', { recursive: true })
      return [elsewhere, await start({ expect: 1 }).get('start'), fs.readdirSync('web')]`,
    expected: ['application.unclear', 'application.unclear', ['murmur-data']],
  },
  {
    name: 'an ephemeral instance under another home waits until the first has stopped',
    steps: `
      const settings = { expect: 1, ephemeral: true }
      const first = start(settings)
      await first.get('ring')
      const second = start(settings, { home: 'other' })
      await Promise.race([second.get('warned'), second.get('ring')])
      const before = second.seen.ring ?? 'none'
      await first.stop()
      return [before, typeof (await second.get('ring'))]`,
    expected: ['none', 'string'],
  },
  {
    name: 'the stored ring of another script refuses a first start, until it is moved away',
    steps: `
      const web = start({ expect: 1 })
      await web.get('ring')
      await web.stop()
      const refusal = await start({ expect: 1 }, { script: 'worker' }).get('start')
      fs.renameSync('web/murmur-data', 'away')
      return [refusal, typeof (await start({ expect: 1 }, { script: 'worker' }).get('ring'))]`,
    expected: ['application.unclear', 'string'],
  },
  {
    name: 'an instance with a disk bootstraps if the earlier one is killed without a ring',
    steps: `
      const first = start({ expect: 1, gossipPeriod: 5000, probePeriod: 5000 })
      await first.get('start')
      first.child.kill('SIGSTOP')
      const second = start({ expect: 1 })
      await second.get('start')
      first.child.kill('SIGKILL')
      return [first.seen.ring ?? 'none', typeof (await second.get('ring'))]`,
    expected: ['none', 'string'],
  },
  {
    name: 'root refuses the node of another user, and creates nothing in their home',
    steps: `
      const first = start({ expect: 1 })
      await first.get('ring')
      await first.stop()
      fs.mkdirSync('theirs')
      spawnSync('chown', ['-R', '${NOBODY}', 'theirs', 'web/murmur-data'])
      const refusal = await start({ expect: 1 }).get('start')
      spawnSync('chown', ['-R', '0', 'web/murmur-data/state'])
      const again = await start({ expect: 1 }, { home: 'theirs' }).get('start')
      return [refusal, again, fs.readdirSync('theirs'), fs.readdirSync('web')]`,
    expected: ['data.owner', 'started', [], ['murmur-data']],
  },
])(
  '$name',
  async ({ steps, expected }) => {
    const base = mkdtempSync(join(tmpdir(), 'murmur-facts-'))
    try {
      for (const script of ['web', 'worker']) writeFileSync(join(base, `${script}.mjs`), INSTANCE)
      writeFileSync(join(base, 'driver.mjs'), createDriver(steps))
      const builds = { LIBRARY: resolve('dist/index.js'), MURMUR: resolve('dist/murmur.js') }
      const env = { ...process.env, ...builds, HOME: base, TMPDIR: base }
      const args = [...ISOLATE, process.execPath, 'driver.mjs']
      const options = { cwd: base, env, timeout: 100_000 }
      const { stdout } = await promisify(execFile)('unshare', args, options)
      expect(JSON.parse(stdout)).toEqual(expected)
    } finally {
      rmSync(base, { recursive: true, maxRetries: 5 })
    }
  },
  110_000,
)
