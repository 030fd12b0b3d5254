/**
 * Tests that streaming completes from a heavily throttled source, and that deleted rows do not
 * return when two sources are merged.
 */
import { expect, test } from '@jest/globals'
import { resumed } from '../../../src/base/resumed.js'
import { CREDIT_BYTES, RpcError, type Piece, type Rpc } from '../../../src/base/rpc.js'
import { CopyAnswers } from '../../../src/rows/copying/copy-answers.js'
import { CopyJournal } from '../../../src/rows/copying/copy-journal.js'
import { known } from '../../../src/base/assert.js'
import { Mover } from '../../../src/rows/copying/mover.js'
import { MemoryStorage } from '../../../src/rows/memory-storage.js'
import type { CopySight } from '../../../src/rows/node-sight.js'
import { Pace } from '../../../src/rows/pace.js'
import { ALL_ROWS, stampIn } from '../../../src/rows/row.js'
import { raised } from '../../../src/rows/store/bounds.js'
import { VersionedStore } from '../../../src/rows/store/versioned-store.js'
import { token } from '../../ring/arbitrary.js'
import { VirtualTime } from '../../virtual-time.js'
import { MemoryWal, MOVE, row, rows, the } from './rig.js'

const MIB = 1024 * 1024
const HOUR = 3_600_000

/**
 * Models `TcpRpc` in virtual time: the source sends while it has credit, and the receiver times out
 * if nothing arrives.
 */
async function* streamed(
  time: VirtualTime,
  pieces: AsyncIterable<Piece>,
  timeout: number,
): AsyncGenerator<Piece, void, undefined> {
  const queue: Piece[] = []
  let credit = CREDIT_BYTES
  const state = { isLeft: false, isEnded: false }
  let wakeAsker = (): void => undefined
  let wakeSource = (): void => undefined
  const send = async (): Promise<void> => {
    for await (const piece of pieces) {
      credit -= piece.bytes.length
      queue.push(piece)
      wakeAsker()
      while (credit <= 0 && !state.isLeft)
        await new Promise<void>((resolve) => (wakeSource = resolve))
      if (state.isLeft) return
    }
    state.isEnded = true
    wakeAsker()
  }
  void send()
  try {
    for (;;) {
      const piece = queue.shift()
      if (piece !== undefined) {
        credit += piece.bytes.length
        wakeSource()
        yield piece
      } else if (state.isEnded) return
      else {
        const isLate = await new Promise<boolean>((resolve) => {
          const forget = time.after(timeout, () => resolve(true))
          wakeAsker = () => {
            forget()
            resolve(false)
          }
        })
        if (isLate) throw new RpcError('timeout', `no piece within ${timeout} ms`)
      }
    }
  } finally {
    state.isLeft = true
    wakeSource()
  }
}

async function* withoutSigns(pieces: AsyncIterable<Piece>): AsyncGenerator<Piece, void> {
  for await (const piece of pieces) if (piece.bytes.length > 0) yield piece
}

function sightOf(self: string): CopySight {
  return {
    self,
    epoch: 5,
    trusted: true,
    isUnderWay: () => true,
    isKept: () => true,
    isDown: () => false,
    givesRows: () => true,
    addressOf: () => 'there',
    nameOf: (hostId: string) => hostId,
    objectionToRows: () => undefined,
  }
}

/**
 * Streams 8 MB (by default in four ranges) from a source whose 1 MiB/s limit drops to 1/16 because
 * its event loop lags.
 */
async function copied(isReleased: boolean, ends = [-2n, -1n, 0n, 1n, -2n]) {
  const time = new VirtualTime()
  const [theirs, ours] = [new MemoryStorage(), new MemoryStorage()]
  await theirs.write(rows(2000, 4000))
  const answers = new CopyAnswers({
    storage: theirs,
    versions: new VersionedStore(theirs),
    sight: sightOf('c'),
    pace: new Pace(MIB, time.clock(10), () => true),
  })
  const rpc: Rpc = {
    serve: () => undefined,
    ask: (_, method, body) => answers.answer(method, body),
    open: (_, method, body, { timeout }) => {
      const open = (from: Uint8Array): AsyncIterable<Piece> => {
        const pieces = answers.stream(method, body, from)
        return streamed(time, isReleased ? withoutSigns(pieces) : pieces, timeout)
      }
      return resumed(open, timeout, time.clock())
    },
    close: () => Promise.resolve(),
  }
  const done: string[] = []
  const mover = new Mover({
    storage: ours,
    versions: new VersionedStore(ours),
    rpc,
    journal: await CopyJournal.open(new MemoryWal()),
    sight: sightOf('d'),
    settings: { rate: MIB, linkRate: 0, parallel: 4 },
    time: time.clock(),
    copied: (move) => done.push(move),
  })
  const borders = ends.map((quarters) => token(quarters * 2n ** 62n))
  const tasks = borders.slice(1).map((right, i) => ({
    keyspace: 'shop',
    range: { left: the(borders[i]), right },
    source: 'c',
    others: [],
    quorums: [{ of: ['c'], needed: 1 }],
    share: 0.25,
  }))
  mover.begin({ move: MOVE, epoch: 5, tasks })
  let received = 0
  /** The bytes received when the progress first reported 75 %. */
  let atMost = 0
  const isDone = await time.until(() => {
    received = mover.progress()[0]?.bytes ?? received
    if ((mover.progress()[0]?.fraction ?? 0) >= 0.75) atMost ||= received
    return done.length > 0
  }, HOUR)
  mover.close()
  return { isDone, minutes: time.now / 60_000, received: received / MIB, part: atMost / received }
}

test('streaming from a throttled source does not time out', async () => {
  const { isDone, minutes, received } = await copied(false)
  expect(isDone).toBe(true)
  // The source reads all rows twice, once for the digest.
  expect(minutes).toBeLessThan(6)
  expect(received).toBeLessThan(9)
})

test('streaming from a released build without keepalives resumes after timeouts', async () => {
  const { isDone, received } = await copied(true)
  expect(isDone).toBe(true)
  expect(received).toBeLessThan(16)
})

test('progress is accurate for a range that wraps around the ring', async () => {
  const { part } = await copied(false, [0n, -1n])
  expect(part).toBeCloseTo(0.75, 1)
})

/**
 * Sets up two sources: one has purged the tombstone of a row, and a stale disk still has the row.
 */
async function twoSources(others: readonly string[]) {
  const time = new VirtualTime()
  const deleted = row('deleted', 5, 'on a disk of an earlier day')
  const sourceOf = (name: string) => {
    const storage = new MemoryStorage()
    const versions = new VersionedStore(storage)
    const pace = new Pace(0, time.clock())
    return { versions, answers: new CopyAnswers({ storage, versions, sight: sightOf(name), pace }) }
  }
  const [whole, old] = [sourceOf('whole'), sourceOf('old')]
  await whole.versions.bind([ALL_ROWS], raised({ promise: 10, floor: 10 }))
  await old.versions.put(deleted)
  const rpc: Rpc = {
    serve: () => undefined,
    ask: (to, method, body) => (to === 'old' ? old : whole).answers.answer(method, body),
    open: (to, method, body) =>
      (to === 'old' ? old : whole).answers.stream(method, body, new Uint8Array()),
    close: () => Promise.resolve(),
  }
  const [storage, wal] = [new MemoryStorage(), new MemoryWal()]
  const range = { left: token(0n), right: token(0n) }
  const quorums = [{ of: others, needed: 2 }]
  const tasks = [{ keyspace: 'shop', range, source: null, others, quorums, share: 1 }]
  const isCopied = async (journal: CopyJournal): Promise<boolean> => {
    let isDone = false
    const mover = new Mover({
      ...{ storage, versions: new VersionedStore(storage), rpc, journal, time: time.clock() },
      sight: { ...sightOf('d'), addressOf: (hostId) => hostId },
      settings: { rate: 0, linkRate: 0, parallel: 1 },
      copied: () => (isDone = true),
    })
    mover.begin({ move: MOVE, epoch: 5, tasks })
    return time.until(() => isDone, time.now + 1000)
  }
  return { deleted, whole, storage, wal, isCopied }
}

test('a node killed between two sources does not resurrect a deleted row from the second', async () => {
  const { deleted, storage, wal, isCopied } = await twoSources(['whole', 'old'])
  const last = await CopyJournal.open(wal)
  const note = last.note.bind(last)
  last.note = (leg, reached) => note(leg, reached).then(() => new Promise(() => undefined))
  expect(await isCopied(last)).toBe(false)
  expect(await isCopied(await CopyJournal.open(wal))).toBe(true)
  expect(await storage.get(deleted.key)).toBeUndefined()
})

test('a fencing token on the second source does not resurrect a deleted row', async () => {
  const { deleted, whole, storage, wal, isCopied } = await twoSources(['old', 'whole'])
  const stamp = known(stampIn(deleted.value), 'a stamp')
  const alone = await whole.versions.bid(deleted.key, { lock: 'till', token: 7, stamp })
  expect(await isCopied(await CopyJournal.open(wal))).toBe(true)
  expect(await storage.get(deleted.key)).toEqual(alone)
})
