/** Tests when liveness connections are opened, kept alive and reopened. */
import { expect, test } from '@jest/globals'
import { HELD } from '../../src/base/machine.js'
import { Lines, type Subject } from '../../src/gossip/probes/lines.js'
import { Members, type RowNumber } from '../../src/gossip/table/members.js'
import { node } from './fixture.js'

function lines(): { lines: Lines; subjects: Subject[]; at: (row: RowNumber) => string } {
  const members = new Members()
  for (let i = 0; i < 4; i++) members.add({ identity: node(i), state: 'alive', incarnation: 0 }, 0)
  const subjects = [1, 2].map((row) => ({ row, tag: members.tag(row) }))
  return { lines: new Lines(members), subjects, at: (row) => members.identity(row).address }
}

test('a liveness connection opens one second after a peer becomes monitored', () => {
  const { lines: held, subjects } = lines()
  held.follow(subjects, 500)
  expect(held.take(1499)).toEqual([])
  expect(held.wakeAt).toBe(1500)
  expect(held.take(1500)).toEqual([1, 2])
  expect(held.take(1500)).toEqual([])
})

test('a peer that stays monitored keeps its connection', () => {
  const { lines: held, subjects } = lines()
  held.follow(subjects, 0)
  held.take(1000)
  held.follow(subjects, 2000)
  held.follow(subjects.slice(1), 2000)
  expect(held.take(4000)).toEqual([])
})

test('a keepalive is sent twice per idle timeout', () => {
  const { lines: held, subjects } = lines()
  held.follow(subjects, 0)
  let uses = 0
  for (let now = 1000; now <= 1000 + HELD; now += 1000) uses += held.take(now).length
  expect(uses / 2).toBe(3)
})

test('reconnects back off exponentially, and the delay resets after a long-lived connection', () => {
  const { lines: held, subjects, at } = lines()
  held.follow(subjects.slice(0, 1), 0)
  const waits: number[] = []
  for (let i = 0; i < 8; i++) {
    const opened = held.wakeAt
    expect(held.take(opened)).toEqual([1])
    expect(held.broken(at(1), opened + 5000)).toBe(1)
    waits.push((held.wakeAt - opened - 5000) / 1000)
  }
  expect(waits).toEqual([30, 60, 120, 240, 480, 960, 960, 960])
  held.take(held.wakeAt)
  held.take(held.wakeAt)
  held.broken(at(1), 1e9)
  expect(held.wakeAt).toBe(1e9 + 30_000)
})

test('a closed stream to an unmonitored peer is ignored', () => {
  const { lines: held, subjects, at } = lines()
  held.follow(subjects, 0)
  expect(held.broken(at(3), 0)).toBe(-1)
  expect(held.wakeAt).toBe(1000)
})

test('a close event that arrives before the connection was opened is ignored', () => {
  const { lines: held, subjects, at } = lines()
  held.follow(subjects, 0)
  expect(held.broken(at(1), 300)).toBe(-1)
  held.take(1000)
  expect(held.broken(at(1), 1300)).toBe(1)
})
