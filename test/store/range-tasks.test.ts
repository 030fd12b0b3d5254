/** A range that moves back to a store while that store deletes it. `go/store/tasks_test.go` does the same. */
import { expect, test } from '@jest/globals'
import { setImmediate as nextTick } from 'node:timers/promises'
import type { DataPlaneTask } from '../../src/client/client.ts'
import { LocalRows } from '../../src/store/local-rows.ts'
import { PageTransfer } from '../../src/store/page-transfer.ts'
import { decodeReply, encodeMessage, type PeerCall } from '../../src/store/peer-messages.ts'
import { RangeTasks } from '../../src/store/range-tasks.ts'
import { Routing, StoreRoutes } from '../../src/store/routing.ts'
import { systemRuntime } from '../../src/store/runtime.ts'
import { computeKeyToken } from '../../src/store/token-intervals.ts'
import { createServedStore, PEER } from './served-store.ts'

type TaskOf<Kind> = Extract<DataPlaneTask, { kind: Kind }>

const { keyspace, epoch } = PEER
const { signal } = new AbortController()
const range = ['0', '0']
const peer = { hostId: PEER.to }
const DROP = { epoch, ranges: [{ keyspace, range, owners: [peer] }], keyspaces: [keyspace] }
const MOVE_BACK = {
  move: 'back',
  epoch: epoch + 1,
  tasks: [{ keyspace, range, source: peer, others: [], quorums: [] }],
}
const ROWS = Array.from({ length: 200 }, (_, i) => `key ${i}`).map((key) => {
  return { token: computeKeyToken(key), key, version: '1', value: Buffer.from(key) }
})

/**
 * Stalls one storage call of a cleanup. Meanwhile, the range moves back as far as the library lets it.
 * @returns undefined if the cleanup has fewer calls
 */
async function moveBackDuringCall(stalledIndex: number) {
  const self = createServedStore()
  const owner = createServedStore()
  for (const { storage } of [self, owner]) storage.merge(keyspace, ROWS)
  let callCount = 0
  let stalled: { method: string; stream: Promise<void> } | undefined
  const stall = async (method: string): Promise<void> => {
    if (callCount++ !== stalledIndex) return
    self.agent.epoch = owner.agent.epoch = MOVE_BACK.epoch
    const status = { rangesDone: 0, bytes: 0 }
    stalled = {
      method,
      stream: tasks.stream(MOVE_BACK as unknown as TaskOf<'copy'>, status, signal),
    }
    // The stream does no I/O, so by then it has ended or waits for this call.
    await nextTick()
  }
  const local = new LocalRows(
    {
      scan: (...args) => stall('scan').then(() => self.storage.scan(...args)),
      merge: (...args) => stall('merge').then(() => self.storage.merge(...args)),
      delete: (...args) => stall('delete').then(() => self.storage.delete(...args)),
    },
    systemRuntime,
  )
  const call: PeerCall = async (request) => decodeReply(await owner.handle(encodeMessage(request)))
  const tasks = new RangeTasks(
    self.routing,
    local,
    new PageTransfer(local, call, self.throttle, systemRuntime),
  )
  // The cleanup fails once it sees the new epoch.
  await tasks.drop(DROP as unknown as TaskOf<'drop'>, signal).catch(() => undefined)
  await stalled?.stream
  return stalled && { method: stalled.method, rowCount: self.storage.getRows(keyspace).size }
}

test('a range that moves back keeps all rows, whichever storage call of its cleanup is slow', async () => {
  const outcomes = []
  for (let outcome; (outcome = await moveBackDuringCall(outcomes.length));) outcomes.push(outcome)
  expect(outcomes.filter(({ rowCount }) => rowCount !== ROWS.length)).toEqual([])
  expect(outcomes.filter(({ method }) => method === 'delete').length).toBeGreaterThan(2)
})

test('a drop at the epoch of the routes deletes nothing if the ring has been replaced since', async () => {
  const { local, storage, throttle } = createServedStore()
  await local.merge(keyspace, ROWS)
  const rejection = new Error('another ring')
  const routing = new Routing(() => Promise.reject(rejection))
  routing.table = new StoreRoutes(epoch, new Map())
  const transfer = new PageTransfer(local, () => Promise.resolve({}), throttle, systemRuntime)
  const drop = { epoch, ranges: [], keyspaces: [] } as unknown as TaskOf<'drop'>
  await expect(new RangeTasks(routing, local, transfer).drop(drop, signal)).rejects.toBe(rejection)
  expect(storage.getRows(keyspace).size).toBe(ROWS.length)
})

test.each([
  { agent: 'knows of a drop', evidence: { dropped: ['shop@4'] }, unlisted: ['shop@2'] },
  { agent: 'runs version 0.6.0', evidence: {}, unlisted: ['shop@2', 'shop@4'] },
])('a store whose agent $agent keeps and reports $unlisted', async ({ evidence, unlisted }) => {
  const { routing, local, storage, throttle } = createServedStore()
  const labels = ['emptied@3', 'shop@2', 'shop@4', 'shop@6']
  for (const label of labels) await local.merge(label, ROWS)
  storage.delete('emptied@3', ROWS)
  const transfer = new PageTransfer(local, () => Promise.resolve({}), throttle, systemRuntime)
  const tasks = new RangeTasks(routing, local, transfer)
  await tasks.drop({ kind: 'drop', epoch, ranges: [], keyspaces: ['shop@6'], ...evidence }, signal)
  expect(labels.filter((label) => storage.getRows(label).size > 0)).toEqual([...unlisted, 'shop@6'])
  expect(tasks.unlisted).toEqual(unlisted)
})
