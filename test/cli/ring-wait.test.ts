/** `--wait`: a change is followed to its own end, whatever else happens to the ring and to the agent. */
import { expect, test } from '@jest/globals'
import { ChangeTracker } from '../../src/client/change-tracker.js'
import type { ChangeBody } from '../../src/client/request-schemas.js'
import { runCli } from '../../src/cli/run.js'
import { waitForRing } from '../../src/cli/changes/ring-wait.js'
import { FakeWorld, json, withServer } from './fake-world.js'

/** What the asked agent says at one look. */
interface Look {
  /** null: there is no ring yet. */
  readonly epoch: number | null
  /** Of the second answer of the look, where a record came in between. */
  readonly then?: number | null
  readonly agreed?: boolean
  /** Movements under way: id and stage. */
  readonly moves?: Readonly<Record<string, string>>
  /** Intents that are not decided: id and stamp. */
  readonly intents?: Readonly<Record<string, number>>
  /** What the record of this epoch decides: id and outcome. */
  readonly decided?: Readonly<Record<string, 'done' | 'refused' | 'void'>>
  /** The agent gives no answer. */
  readonly silent?: true
}

const WHAT = 'leave n1'

function movingIn({ epoch, moves = {} }: Look) {
  return Object.entries(moves).map(([id, stage]) => {
    return {
      id,
      kind: 'leave',
      what: WHAT,
      stage,
      since: epoch ?? 0,
      share: 1,
      waitsFor: `n2 at ${epoch}`,
    }
  })
}

function movesOf(look: Look) {
  const intents = Object.entries(look.intents ?? {}).map(([id, stamp]) => {
    return { id, what: WHAT, stamp, why: 'waits for its turn' }
  })
  return { epoch: look.epoch, frozen: false, moves: movingIn(look), intents }
}

function clusterOf({ epoch: first, then: epoch = first, agreed = true }: Look) {
  const numbers = { epoch, agreed, features: 1, generation: 0, members: 2 }
  const lists = { versions: [], voters: [], banned: [], keyspaces: [], unreachable: [] }
  return { cluster: 'demo', clusterId: 'c', why: [`epoch ${epoch}`], ...numbers, ...lists }
}

/** @param isOld as agents of earlier releases say it */
function recordOf(look: Look, isOld: boolean) {
  const decided = Object.entries(look.decided ?? {}).map(([id, outcome]) => {
    return { id, outcome, why: outcome === 'done' ? null : 'it is so' }
  })
  const record = { epoch: look.epoch, digest: 'd', why: [`epoch ${look.epoch}`], members: [] }
  return { ...record, moves: movingIn(look), ...(!isOld && { decided }) }
}

interface Played {
  readonly change?: ChangeBody
  /** Of the intents; undefined: an agent of an earlier release. */
  readonly ids?: readonly string[] | undefined
  /** The agent answers no more after the last look; else that is shown for ever. */
  readonly ends?: boolean
  readonly until?: 'done'
}

/** An agent that shows one look after the other; the first is that from before the change. */
async function waitFor(looks: readonly Look[], played: Played = {}) {
  const { change = { kind: 'leave', node: 'n1' }, ends = false } = played
  const ids = 'ids' in played ? played.ids : ['a']
  const world = new FakeWorld()
  let seen = 0
  let text = ''
  await withServer(
    (request, response) => {
      const { url = '' } = request
      if (url.startsWith('/v1/watch?')) {
        const from = Number(new URL(url, 'http://n1').searchParams.get('from'))
        if (from < 1) {
          const error = { code: 'history.trimmed', message: 'The first record has epoch 1.' }
          response.writeHead(410, { 'content-type': 'application/json' })
          response.end(JSON.stringify({ error }))
          return
        }
        response.writeHead(200, { 'content-type': 'text/event-stream' }).flushHeaders()
        // All of them at once: the records may be heard before the looks.
        const told = looks.filter(
          ({ epoch }, i) => Number(epoch) >= from && looks[i - 1]?.epoch !== epoch,
        )
        for (const look of told)
          response.write(
            `id: ${look.epoch}\nevent: record\ndata: ${JSON.stringify(recordOf(look, ids === undefined))}\n\n`,
          )
        return
      }
      if (url === '/v1/moves') seen++
      const look = looks[Math.min(seen, looks.length - 1)] ?? { epoch: 0 }
      if (look.silent || (ends && seen >= looks.length)) request.socket.destroy()
      else json(response, url === '/v1/moves' ? movesOf(look) : clusterOf(look))
    },
    async (address) => {
      const [first = { epoch: 0 }] = looks
      const changes = new ChangeTracker(movesOf(first))
      changes.add(change, ids)
      const waiting = waitForRing(`http://${address}`, changes, world, {
        pauseMs: 1,
        until: played.until ?? 'settled',
      })
      text = await waiting.then(({ why }) => why.join(), String)
    },
  )
  return { text, said: world.err.text }
}

const DONE: readonly Look[] = [
  { epoch: 4 },
  { epoch: 4, intents: { a: 7 } },
  { epoch: 4, then: 5 },
  { epoch: 5, moves: { a: 'prepare' }, decided: { a: 'done' } },
  { epoch: 5, moves: { a: 'prepare' } },
  { epoch: 6, moves: { a: 'read-new' } },
  { epoch: 7, agreed: false },
  { epoch: 7 },
]

test('it returns when the change is done, nothing is under way and all hold the new record', async () => {
  expect(await waitFor(DONE)).toEqual({
    text: 'epoch 7',
    said:
      'decommission n1 (a): waits for its turn\n' +
      'decommission n1: streaming to the new replicas, n2 at 5\n' +
      'decommission n1: switching reads to the new replicas, n2 at 6\n' +
      'Waiting for all nodes to apply the new epoch.\n',
  })
})

test('a change is followed where the ring was founded in the moment in which it was asked for', async () => {
  const { text } = await waitFor([
    { epoch: null },
    { epoch: 1, intents: { a: 7 } },
    { epoch: 2, decided: { a: 'done' } },
  ])
  expect(text).toBe('epoch 2')
})

test('an agent of an earlier release gives no ids, and its movement is followed all the same', async () => {
  expect(await waitFor(DONE, { ids: undefined })).toMatchObject({ text: 'epoch 7' })
  const cancelled = [...DONE.slice(0, 5), { epoch: 6 }]
  const { text } = await waitFor(cancelled, { ids: undefined })
  expect(text).toMatch('The change was not applied: leave n1: cancelled')
})

test('an agent that gives no answer for a moment is asked again', async () => {
  const looks = DONE.toSpliced(4, 0, { epoch: 5, silent: true })
  expect(await waitFor(looks)).toMatchObject({ text: 'epoch 7' })
})

test.each<[string, RegExp, readonly Look[]]>([
  [
    'cancelled by a colleague',
    /The change was not applied: leave n1: cancelled \(epoch 6\)/,
    [...DONE.slice(0, 5), { epoch: 6 }],
  ],
  [
    'cancelled late, and gone back',
    /leave n1: cancelled \(epoch 8\)/,
    [...DONE.slice(0, 6), { epoch: 7, moves: { a: 'back' } }, { epoch: 8 }],
  ],
  [
    'refused, since another came first',
    /refused: it is so \(epoch 5\)/,
    [
      { epoch: 4 },
      { epoch: 4, intents: { a: 7 } },
      { epoch: 5, decided: { b: 'done', a: 'refused' } },
    ],
  ],
  [
    'withdrawn, while somebody sets a setting',
    /withdrawn before it was decided \(epoch 5\)/,
    [{ epoch: 4 }, { epoch: 4, intents: { a: 7 } }, { epoch: 5, decided: { b: 'done' } }],
  ],
  [
    'withdrawn, and nothing else happens',
    /Nothing changed: the ring is still at epoch 4/,
    [{ epoch: 4 }],
  ],
])('a change that is %s is no success', async (_, says, looks) => {
  const { text } = await waitFor(looks)
  expect(text).toMatch(/^CommandFailure/)
  expect(text).toMatch(says)
})

test('a change that the agent asks for again under another id is followed on', async () => {
  const again: Look[] = [
    ...DONE.slice(0, 5),
    { epoch: 6, intents: { b: 7 } },
    { epoch: 7, moves: { b: 'read-new' }, decided: { b: 'done' } },
    { epoch: 8 },
  ]
  expect(await waitFor(again)).toMatchObject({ text: 'epoch 8' })
})

test('an equal change of somebody else is followed in its place', async () => {
  const theirs: Look[] = [
    { epoch: 4 },
    { epoch: 4, intents: { a: 7 } },
    { epoch: 5, moves: { b: 'prepare' }, decided: { b: 'done', a: 'void' } },
    { epoch: 6 },
  ]
  expect((await waitFor(theirs)).text).toMatch('The change was not applied: leave n1: cancelled')
})

test.each<[string, RegExp, readonly Look[]]>([
  [
    'undoes a movement',
    /^leave n1: cancelled$/,
    [{ epoch: 5, moves: { a: 'prepare' } }, { epoch: 6 }],
  ],
  [
    'withdraws what is not decided',
    /was withdrawn/,
    [{ epoch: 5, intents: { a: 7 } }, { epoch: 5 }],
  ],
  [
    'comes too late',
    /completed before it could be cancelled/,
    [{ epoch: 5, moves: { a: 'read-new' } }, { epoch: 6 }],
  ],
])('a cancel that %s says so', async (_, says, looks) => {
  const { text } = await waitFor(looks, { change: { kind: 'cancel', id: 'a' }, ids: ['c'] })
  expect(text).toMatch(says)
})

test('an agent that ends behind the record by which its node left has done what was asked', async () => {
  const looks = DONE.slice(0, 7)
  expect(await waitFor(looks, { ends: true })).toMatchObject({ text: 'epoch 7' })
})

test.each([
  ['before anything came of it', 2],
  ['while others copy what it has', 5],
  ['while the new copies are read', 6],
])('an agent that ends %s has crashed: that is a failure', async (_, seen) => {
  const { text } = await waitFor(DONE.slice(0, seen), { ends: true })
  expect(text).toMatch(/^CommandFailure: Cannot reach an agent at/)
})

/** `cluster found --wait` at an agent that founds after so many looks. */
async function found(looks: number) {
  const world = new FakeWorld()
  let seen = 0
  await withServer(
    (request, response) => {
      if (request.url === '/v1/changes') return json(response, { accepted: true, ids: [] }, 202)
      const look = { epoch: seen < looks ? null : 1, agreed: seen >= looks }
      if (request.url === '/v1/cluster') seen++
      json(response, request.url === '/v1/moves' ? movesOf(look) : clusterOf(look))
    },
    async (api) => {
      const code = await runCli(['cluster', 'found', '--wait', '--api', api], world)
      expect([code, world.err.text]).toEqual([0, ''])
    },
  )
  return world.out.text
}

test('`cluster found --wait` founds, and says when the ring is there', async () => {
  expect(await found(2)).toBe('Done at epoch 1: epoch 1.\n')
})

test('what is only tried is not waited for', async () => {
  const world = new FakeWorld()
  expect(await runCli(['keyspace', 'drop', 'shop', '--dry-run', '--wait'], world)).toBe(2)
  expect(world.err.text).toMatch(/'--wait' cannot be used with option '--dry-run'/)
})

test('who needs only its own change waits until all know it, and not for the changes of others', async () => {
  const intents = { other: 3 }
  const looks: readonly Look[] = [
    { epoch: 4, intents },
    { epoch: 5, intents, decided: { a: 'done' }, agreed: false },
    { epoch: 5, intents, agreed: false },
    { epoch: 5, intents },
  ]
  const { text, said } = await waitFor(looks, { until: 'done', ends: true })
  expect([text, said]).toEqual(['epoch 5', expect.stringMatching(/apply the new epoch\.\n$/)])
})
