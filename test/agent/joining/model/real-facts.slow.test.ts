/** Checks with real processes that agents observe what the model supplies. Each case has its own loopback. */
import { beforeAll, expect, test } from '@jest/globals'
import { ensureBuilt } from '../../../harness/built.ts'
import { canIsolate } from '../isolation.ts'
import { runSteps } from './real-programs.ts'

const testIfIsolated = canIsolate ? test : test.skip
const NOBODY = 65_534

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
    expected: [
      ...Array.from({ length: 4 }, () => ['waits', '7946']).flat(),
      'started',
      'new.again',
    ],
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
        [{}, { cwd: 'theirs', home: 'other' }, '7946'],
      ]) {
        const running = start({ expect: 1, ...settings }, options)
        await running.get('ring')
        const later = start({ expect: 1 })
        outcomes.push(await later.get('start'), later.seen.message?.includes(named))
        await running.stop()
      }
      await start({ expect: 1, cluster: 'staging' }, { cwd: 'staging' }).get('ring')
      return [...outcomes, await start({ expect: 1 }).get('start')]`,
    expected: [...Array.from({ length: 2 }, () => ['application.unclear', true]).flat(), 'started'],
  },
  {
    name: 'a stored ring waits for an ephemeral job of another script, and then refuses the next',
    steps: `
      await storeRing({ expect: 1 })
      const startJob = () => start({ expect: 1, ephemeral: true }, { script: 'worker' })
      const job = startJob()
      await job.get('ring')
      const stored = start({ expect: 1 })
      const before = await stored.outcome()
      await job.stop()
      return [before, await stored.get('start'), await startJob().get('start')]`,
    expected: ['waits', 'started', 'application.unclear'],
  },
  {
    name: 'agents with and without `new` exclude each other, also without abstract sockets',
    steps: `
      const first = start({ expect: 1 })
      await first.get('ring')
      const env = { NODE_OPTIONS: '--import=data:text/javascript,Object.defineProperty(process,%22platform%22,{value:%22freebsd%22})' }
      const next = start({ new: true, ephemeral: true }, { cwd: 'next', env })
      const before = await next.outcome()
      await first.stop()
      await next.get('ring')
      const other = await start({ expect: 1, ephemeral: true }, { script: 'worker' }).get('start')
      const homeless = { ...env, HOME: '/dev/null', TMPDIR: '/dev/null' }
      return [before, other, await start({ expect: 1, ephemeral: true, cluster: 'blog' }, { env: homeless }).get('start')]`,
    expected: ['waits', 'application.unclear', 'application.unclear'],
  },
  {
    name: 'an agent that learns a ring stops if its user runs another',
    steps: `
      const elsewhere = start({ new: true }, { cwd: 'elsewhere', home: 'other' })
      const token = await elsewhere.get('token')
      const local = start({ expect: 1 })
      await local.get('ring')
      const joiner = start({ join: token }, { script: 'worker' })
      const end = await joiner.get('end')
      await local.stop()
      await start({ join: token }, { script: 'worker' }).get('size2')
      return [end, joiner.seen.message.includes(':' + local.seen.port), joiner.seen.size2 ?? false]`,
    expected: ['application.unclear', true, false],
  },
  {
    name: 'a release in another directory does not start empty beside stored rows',
    steps: `
      const outcomes = []
      for (const [cluster, settings] of [['shop', { new: true }], ['murmuration', { expect: 1 }]]) {
        const all = { ...settings, cluster, kv: true }
        await storeRing(all, { cwd: cluster + '1' })
        const dataDir = base + '/' + cluster + '1/murmur-data'
        const next = start(all, { cwd: cluster + '2' })
        outcomes.push(await next.get('start'), next.seen.message?.includes(dataDir))
        await storeRing({ ...all, dataDir }, { cwd: cluster + '2' })
      }
      return outcomes`,
    expected: ['new.again', true, 'application.unclear', true],
  },
  {
    name: 'an instance with a stored ring is refused beside one that hangs since it got another',
    steps: `
      await storeRing({ expect: 1 })
      const outcomes = []
      for (const options of [{ cwd: 'service' }, { cwd: 'theirs', home: 'other' }]) {
        const hung = start({ expect: 1 }, { ...options, env: { HANGS: '1' } })
        await hung.get('ring')
        const stored = start({ expect: 1 })
        outcomes.push(await stored.get('start'))
        hung.child.kill('SIGCONT')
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
    name: 'of two first votes that restart together, exactly one runs',
    steps: `
      const places = [{}, { cwd: 'service' }]
      for (const place of places) await once(start({ expect: 1 }, { ...place, env: { DIES_AFTER_VOTE: '1' } }).child, 'exit')
      return (await Promise.all(places.map((place) => start({ expect: 1 }, place).get('start')))).sort()`,
    expected: ['application.unclear', 'started'],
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
    expect(await runSteps(steps)).toEqual(expected)
  },
  110_000,
)
